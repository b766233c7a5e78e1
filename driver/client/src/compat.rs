//! Methods of release 0.1 that have since been renamed.

impl crate::DriverClient {
    #[doc(hidden)]
    pub fn look(&self) -> crate::Watcher {
        self.watch()
    }
}

impl crate::Offline {
    #[doc(hidden)]
    pub fn news(&self) -> Vec<String> {
        self.recent_events()
    }

    #[doc(hidden)]
    pub fn plan_unseen(
        &self,
        options: &driver_controller::Options,
        edit: &driver_protocol::released::Edit,
    ) -> Result<driver_protocol::released::PlanView, crate::OfflineError> {
        self.plan_from_journal(options, edit)
    }
}
