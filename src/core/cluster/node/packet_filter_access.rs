//! Adds packet filters to a node, removes them, and reads their counters.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::connection::Node;
use super::packet_filter::{FilterState, PacketFilter, PacketFilters};
use crate::agent_client::AgentError;
use joinder_containers::engine::EngineErrorKind;

const NFT_TIMEOUT: Duration = Duration::from_secs(30);

const LOAD_SCRIPT: &str = include_str!("shell/load_filter.sh");
const DELETE_SCRIPT: &str = include_str!("shell/delete_filter.sh");
const COUNT_SCRIPT: &str = include_str!("shell/count_dropped.sh");

impl Node {
    /// Adds a filter: now, or else as soon as the node runs again. Returns warnings about what limits its effect.
    ///
    /// # Errors
    /// [`AgentError::Refused`] if the image has no `nft`, or the kernel refuses the rules.
    pub async fn add_packet_filter(
        &self,
        name: &str,
        filter: PacketFilter,
    ) -> Result<Vec<String>, AgentError> {
        self.change_filter(name, FilterState::ToLoad(filter)).await
    }

    /// Removes a filter, if the node has it: now, or else as soon as the node runs again.
    pub async fn remove_packet_filter(&self, name: &str) -> Result<(), AgentError> {
        self.change_filter(name, FilterState::ToDelete).await?;
        Ok(())
    }

    /// How many packets a filter has dropped since it was loaded; `None` if the node cannot tell.
    pub async fn count_dropped_packets(&self, name: &str) -> Option<u64> {
        let _filters = self.packet_filters.lock().await;
        if self.is_down().await {
            return None;
        }

        let output = self.run_script(COUNT_SCRIPT, &[name], NFT_TIMEOUT).await;
        output.ok()?.trim().parse().ok()
    }

    /// Records that the container is gone with its filters, so that a later container with its name is not taken for it.
    pub fn mark_as_removed(&self) {
        self.is_removed.store(true, Ordering::Relaxed);
    }

    async fn change_filter(
        &self,
        name: &str,
        state: FilterState,
    ) -> Result<Vec<String>, AgentError> {
        let mut filters = self.packet_filters.lock().await;
        filters.0.insert(name.to_owned(), state);

        if self.is_down().await {
            return Ok(Vec::new());
        }
        self.apply_change(&mut filters, name).await
    }

    /// Loads and deletes the filters that have waited for the node to run.
    pub(super) async fn apply_pending_changes(
        &self,
        filters: &mut PacketFilters,
    ) -> Result<(), AgentError> {
        let names: Vec<String> = filters.0.keys().cloned().collect();
        for name in names {
            self.apply_change(filters, &name).await?;
        }
        Ok(())
    }

    /// Loads or deletes one filter, if it waits for that. Returns the warnings of loading it.
    async fn apply_change(
        &self,
        filters: &mut PacketFilters,
        name: &str,
    ) -> Result<Vec<String>, AgentError> {
        match filters.0.get(name) {
            Some(FilterState::ToLoad(filter)) => {
                let args = [
                    name,
                    &filter.ip_chains,
                    &filter.arp_chains,
                    &filter.local_mac_address,
                ];
                let warnings = self.run_script(LOAD_SCRIPT, &args, NFT_TIMEOUT).await?;

                let loaded = FilterState::Loaded(filter.clone());
                filters.0.insert(name.to_owned(), loaded);
                Ok(warnings.lines().map(str::to_owned).collect())
            }
            Some(FilterState::ToDelete) => {
                self.run_script(DELETE_SCRIPT, &[name], NFT_TIMEOUT).await?;
                filters.0.remove(name);
                Ok(Vec::new())
            }
            Some(FilterState::Loaded(_)) | None => Ok(Vec::new()),
        }
    }

    /// Whether the container is stopped, paused or removed. If the engine does not say, the node counts as running.
    async fn is_down(&self) -> bool {
        if self.is_removed.load(Ordering::Relaxed) {
            return true;
        }
        match self.container_problem().await {
            Ok(problem) => problem.is_some(),
            Err(error) => error.has_kind(EngineErrorKind::NotFound),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Runs a script with this shell function as `nft`, and returns its output.
    fn run_with_nft(nft: &str, script: &str, args: &[&str]) -> String {
        let output = Command::new("sh")
            .args(["-c", &format!("nft() {{ {nft}; }}\n{script}"), "joinder"])
            .args(args)
            .output()
            .expect("sh");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).expect("UTF-8")
    }

    #[test]
    fn the_dropped_packets_are_the_sum_of_all_counters() {
        let counted = "[ $3 = arp ] && echo 'counter packets 2 bytes 56' && return; echo 'table inet t {\n chain out {\n ip daddr 10.0.0.3 counter packets 12 bytes 720 drop\n }\n chain in {\n counter packets 3 bytes 9\n }\n}'";

        assert_eq!(run_with_nft(counted, COUNT_SCRIPT, &["t"]), "17\n");
        assert_eq!(run_with_nft("true", COUNT_SCRIPT, &["t"]), "0\n");
    }

    #[test]
    fn a_kernel_without_arp_tables_and_an_unexpected_mac_address_give_warnings() {
        let refuses_arp = "! grep -q 'table arp'";
        let of_loopback = "00:00:00:00:00:00";

        for (arp_chains, mac_address, expected) in [
            ("", of_loopback, None),
            ("chain input {}", of_loopback, Some("cannot filter ARP")),
            ("", "02:42:00:00:00:00", Some("is not 02:42:00:00:00:00")),
        ] {
            let args = ["t", "chain input {}", arp_chains, mac_address];

            let output = run_with_nft(refuses_arp, LOAD_SCRIPT, &args);

            assert_eq!(output.lines().count(), expected.iter().count(), "{output}");
            assert!(output.contains(expected.unwrap_or_default()), "{output}");
        }
    }
}
