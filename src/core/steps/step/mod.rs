//! The steps of a workflow, one file each. To add one, write a file with a type that implements [`RunStep`], and add it to the table here.

mod advise;
mod api_request;
mod backup;
mod capi;
mod case_context;
mod certs;
mod cmd;
mod command_env;
mod command_kubeconfig;
mod command_output;
mod condition;
mod copy;
mod create;
mod delete;
mod describe;
mod downgrade;
mod drain;
mod drill;
mod elected_component;
mod error;
mod etcd_image_tag;
mod etcdctl;
mod exec;
mod export;
pub(crate) mod go_duration;
mod image_need;
mod init;
mod install;
mod join;
mod kubeadm_config;
mod kubeadm_context;
mod member;
mod planned_cluster;
mod repair;
mod replace;
mod requested_config;
mod reset;
mod residue;
mod restart;
mod restore;
mod scale;
mod selected_nodes;
mod shell_words;
mod step_trait;
mod unexpanded_variables;
mod upgrade;
mod versions;
mod wait;
mod watch_reporter;
mod watched_command;

/// All steps: the key in workflows, and the type. The reference page uses this order. `$with` is a macro that is called with the list.
#[macro_export]
macro_rules! all_steps {
    ($with:ident) => {
        $with! {
            "cmd" Cmd,
            "create" Create,
            "init" Init,
            "join" Join,
            "install" Install,
            "exec" Exec,
            "copy" Copy,
            "wait" Wait,
            "export" Export,
            "restart" Restart,
            "drill" Drill,
            "reset" Reset,
            "repair" Repair,
            "scale" Scale,
            "upgrade" Upgrade,
            "downgrade" Downgrade,
            "backup" Backup,
            "restore" Restore,
            "replace" Replace,
            "certs" Certs,
            "capi" Capi,
            "advise" Advise,
            "member" Member,
            "delete" Delete,
        }
    };
}

pub use advise::Advise;
pub use api_request::{ApiError, send_api_request};
pub use backup::Backup;
pub use capi::Capi;
pub use case_context::CaseContext;
pub use certs::Certs;
pub use cmd::Cmd;
pub use copy::{Copy, Location};
pub use create::{Create, create_cluster};
pub use delete::{Delete, delete_cluster};
pub use downgrade::Downgrade;
pub use drill::Drill;
pub use elected_component::{ELECTED_COMPONENTS, ElectedComponent, is_renewed_since};
pub use error::{Result, StepError};
pub use exec::{Exec, ExecCommand, OutputRequirements};
pub use export::Export;
pub use go_duration::{DurationError, parse_go_duration};
pub use image_need::{ImageNeed, UpgradeTarget, VersionGapError};
pub use init::Init;
pub use install::Install;
pub use join::{Join, Order};
pub use kubeadm_config::{kubeadm_init_config, prepare_kubeadm_config, run_kubeadm};
pub use member::{Ending, Member, list_members, transfer_leadership};
pub use planned_cluster::{PlannedCluster, Prerequisite};
pub use repair::Repair;
pub use replace::Replace;
pub use requested_config::RequestedConfig;
pub use reset::Reset;
pub use residue::find_join_residue;
pub use restart::{Part, Restart};
pub use restore::Restore;
pub use scale::Scale;
pub use step_trait::{RunStep, TaskContext};
pub use upgrade::{Upgrade, UpgradeProcedure};
pub use versions::{kubernetes_minor, version_begins_with};
pub use wait::{State, Wait, WaitFor};
pub use watched_command::watch_command;

use condition::NotYet;
use describe::prefixed_or_empty;
use kubeadm_context::KubeadmContext;
use selected_nodes::{Concurrency, contains_node, for_each_node, select_at_least_one_node};
