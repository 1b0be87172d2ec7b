//! What a failed join leaves behind in etcd.

use joinder_system::string_enum;

string_enum! {
    /// What a failed join leaves behind in etcd.
    Residue {
        /// Nothing.
        None = "none",
        /// A learner that never started.
        UnnamedLearner = "unnamed-learner",
        /// A learner that has started.
        NamedLearner = "named-learner",
        /// A voter, though kubeadm failed.
        Voter = "voter",
    }
}
