//! The flags of `joinder exec`.

use clap::Args;

use joinder_frontend::args::NameArgs;

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  joinder exec cp1 -- kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes\n  joinder exec all -- crictl ps\n  joinder exec -it cp1 -- bash"
)]
pub(crate) struct ExecArgs {
    #[command(flatten)]
    pub(crate) cluster: NameArgs,
    /// Pass standard input to the command, which runs in a single node
    #[arg(long, short)]
    pub(crate) interactive: bool,
    /// Give the command a terminal; use it with -i
    #[arg(long, short, requires = "interactive")]
    pub(crate) tty: bool,
    /// Nodes, separated by commas: all, first, secondaries, control-planes, workers, leader, followers, learner, cp2, worker1, etcd2,
    /// a node's name, or kinder's @all, '@cp*', @w1, @lb (load balancer) and @etcd (external etcd)
    pub(crate) node: String,
    /// Command and arguments
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) command: Vec<String>,
}
