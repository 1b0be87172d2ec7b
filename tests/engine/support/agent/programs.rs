//! Fake programs in a node, and the scripts that joinder runs there.

use joinder::agent::CallResult;

use super::calls::{CallHandler, exited, failed, killed_by};
use super::nodes::NodeItem;

/// Empty if there are fewer arguments.
pub(super) fn argument(args: &[String], index: usize) -> &str {
    args.get(index).map_or("", String::as_str)
}

impl CallHandler {
    pub(super) async fn run_command(&self, argv: &[String]) -> CallResult {
        match argv[0].as_str() {
            "kubeadm" => self.run_kubeadm(argv).await,
            "sh" if argument(argv, 3) == "joinder" => self.run_script(&argv[2], &argv[4..]),
            _ => self.run_program(argv).await,
        }
    }

    /// joinder's own scripts, recognized by what they do.
    fn run_script(&self, script: &str, args: &[String]) -> CallResult {
        if let Some(result) = self.run_blind_script(script, args) {
            return result;
        }
        if let Some(result) = self.run_fault_script(script, args) {
            return result;
        }

        let component = if script.contains("systemctl") {
            "kubelet"
        } else {
            argument(args, 0)
        };
        if script.contains("can-i") {
            self.print("yes");
            self.print("yes");
        } else if script.contains("delete node") {
            self.with_cluster(|cluster| cluster.unregister(argument(args, 2)));
        } else if script.contains("readlink") {
            self.print(argument(args, 0));
        } else if script.contains("crictl inspect") || script.contains("systemctl restart") {
            self.restart(component);
        } else if script.contains("crictl ps") || script.contains("systemctl show") {
            self.print_instance_id(component);
        }
        exited(0)
    }

    fn restart(&self, instance_id: &str) {
        // an id begins with the component's name
        let name = instance_id.split('/').next().unwrap_or_default();
        let component = NodeItem::new(&self.node, name);
        *self
            .nodes
            .lock()
            .restart_counts
            .entry(component)
            .or_default() += 1;
    }

    /// Prints `NAME/RESTARTS` if the component runs.
    fn print_instance_id(&self, name: &str) {
        let state = self.nodes.lock();
        let component = NodeItem::new(&self.node, name);
        let restarts = state.restart_counts.get(&component).copied().unwrap_or(0);
        if restarts == 0 || !state.staying_down.contains(&component) {
            self.print(&format!("{name}/{restarts}"));
        }
    }

    async fn run_program(&self, argv: &[String]) -> CallResult {
        let program = NodeItem::new(&self.node, &argv[0]);
        let output = self
            .nodes
            .lock()
            .programs
            .get(&program)
            .cloned()
            .unwrap_or_default();

        match program.name.as_str() {
            "missing" => {
                return failed("cannot start missing: No such file or directory (os error 2)");
            }
            "forget" => self.with_cluster(|cluster| {
                cluster
                    .store_by_api()
                    .expect("an API server")
                    .forget(&argv[1]);
            }),
            "endless" => {
                self.stop.cancelled().await;
                self.nodes.lock().cancelled.push(self.node.clone());
                return killed_by(15);
            }
            "fill-up" => self.nodes.lock().alarms.push(self.node.clone()),
            _ => {}
        }

        for line in &output.lines {
            self.print_slowly(line).await;
        }
        exited(output.code)
    }
}
