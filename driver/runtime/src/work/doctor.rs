//! Connects the provider tests of `doctor` to the controller and the journal.

use checkpoint::model::event::Subject;
use driver_controller::options::Options;
use driver_doctor::{DoctorDriver, ProviderTests};
use driver_work::Runner;
use reconciler_core::{
    cost::Ledger, desired::ClusterShape, id::ProviderName, observed::ClusterState,
};

use crate::context::Context;

/// The simulator has no documents, and does not call this.
pub(crate) fn register(runner: &mut Runner<Context>, cx: &mut Context) {
    cx.work.provider_tests = ProviderTests::recover(&cx.work.options);
    runner.register::<ProviderTests>();
}

impl DoctorDriver for Context {
    fn tests(&self) -> &ProviderTests {
        &self.work.provider_tests
    }

    fn tests_mut(&mut self) -> &mut ProviderTests {
        &mut self.work.provider_tests
    }

    fn options(&self) -> &Options {
        &self.work.options
    }

    fn shape(&self) -> &ClusterShape {
        self.controller.shape()
    }

    fn cluster(&self) -> &ClusterState {
        self.controller.cluster()
    }

    fn ledger(&self) -> &Ledger {
        self.controller.ledger()
    }

    fn report(&mut self, provider: &ProviderName, text: &str) {
        self.controller.keep_plans_valid();
        let subject = Subject::Provider(provider.clone());
        let commit = self.controller.record_alone(subject, "doctor", text, self.now());
        self.submit(commit);
        self.work.has_news = true;
    }
}
