//! Counts the open connections and requests of a group, at all proxies and gateways.

use reconciler_model::{
    id::{GroupId, ResourceName},
    observed::LoadReading,
};

use super::routes::{Services, View};
use crate::protocol::{Command, Reply, Request};

impl Services {
    /// The load of all services of `group`.
    #[doc(hidden)]
    pub async fn load(&self, group: &GroupId) -> LoadReading {
        let Some(view) = self.view() else {
            return LoadReading::missing("this driver only observes");
        };
        let provider =
            view.desired.group(group).and_then(|group| self.0.providers.get(&group.spec.provider));
        if provider.is_some_and(|provider| provider.abilities().services.is_some()) {
            return LoadReading::missing("its provider routes connections itself; use `command`");
        }
        let own = view.desired.services().filter(|(_, spec)| spec.group == *group);
        let names: Vec<_> = own.map(|(name, _)| name.clone()).collect();
        let mut total = LoadReading::of(0);
        for name in &names {
            total = total.and(self.load_of_proxy(&view, name).await);
        }
        match self.0.others.get() {
            Some(gateways) => total.and(gateways.load(&names).await),
            None => total,
        }
    }

    async fn load_of_proxy(&self, view: &View, name: &ResourceName) -> LoadReading {
        let request = Request { measures: true, ..Request::new(view.version.0, Command::Ping) };
        match self.proxy(name).request(&request).await {
            Ok(Some(Reply::Load(load))) => LoadReading::of(load),
            Ok(None) => LoadReading::of(0),
            Ok(Some(_)) => LoadReading::missing(&format!(
                "the proxy of service {name} is from an earlier release; end the process in {}, \
                 and the driver starts a new one",
                self.proxy(name).dir.join("process.json").display()
            )),
            Err(error) => LoadReading::missing(&format!(
                "the proxy of service {name} does not answer: {error}"
            )),
        }
    }
}
