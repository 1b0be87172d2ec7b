//! Runs scenarios one after the other in one container.

use std::collections::BTreeMap;

use joinder_system::shell::quoted;

use super::error::DiffError;
use super::observation::Observation;
use super::observe::Observer;
use super::record::Record;
use super::scenario::Scenario;
use super::session::{KubeadmBuild, Session};

pub(super) struct ScenarioRunner<'a> {
    session: &'a mut Session,
    observer: Observer,
    /// For each state that could not be reached, the reason.
    missing_states: BTreeMap<String, String>,
}

impl<'a> ScenarioRunner<'a> {
    pub(super) async fn start(
        session: &'a mut Session,
        build: &KubeadmBuild,
    ) -> Result<Self, DiffError> {
        let command = format!(
            "start_session {} {}",
            quoted(&build.kubernetes),
            quoted(&build.etcd)
        );
        session.output_of(&command).await?;

        let mut observer = Observer::new(session.read_version().await?);
        observer.server_version = Some(build.kubernetes.clone());
        Ok(Self {
            session,
            observer,
            missing_states: BTreeMap::new(),
        })
    }

    /// Runs only those scenarios that later ones start from.
    pub(super) async fn save_states(&mut self, scenarios: &[Scenario]) -> Result<(), DiffError> {
        for scenario in scenarios
            .iter()
            .filter(|scenario| scenario.saved_as.is_some())
        {
            self.run(scenario).await?;
        }
        Ok(())
    }

    pub(super) async fn run(
        &mut self,
        scenario: &Scenario,
    ) -> Result<(Observation, Record), DiffError> {
        let record = match self.missing_states.get(&scenario.state) {
            Some(reason) => Record {
                setup: reason.clone(),
                ..Record::default()
            },
            None => Record::from_archive(&self.session.request(&scenario.script()).await?)?,
        };
        let observation = self.observer.observe(scenario, &record);

        if let Some(state) = &scenario.saved_as
            && !observation.has_succeeded()
        {
            let reason = match self.missing_states.get(&scenario.state) {
                Some(reason) => reason.clone(),
                None => format!(
                    "`kubeadm {}` has failed before it: {}",
                    observation.command,
                    observation.message.replace('\n', " ")
                ),
            };
            self.missing_states.insert(state.clone(), reason);
        }
        Ok((observation, record))
    }
}
