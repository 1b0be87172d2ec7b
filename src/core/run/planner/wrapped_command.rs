//! Plans the command of `joinder run -- COMMAND`, for which the user has written no file.

use std::path::Path;

use serde_json::json;

use super::cluster_watch::is_allowed_by_kind;
use super::{PlanOptions, plan_text};
use joinder_checks::plan::{Plan, Step};
use joinder_model::event::JobKind;
use joinder_model::workflow::file::Problem;
use joinder_model::workflow::{Problems, to_yaml_compatible_json};
use joinder_steps::step::Cmd;
use joinder_system::shell;
use joinder_system::wait::FOREVER;

/// The name of its case and task.
const JOB_NAME: &str = "job";

/// The plan is that of a workflow with one task.
pub fn plan_wrapped_command(command: &Cmd, options: &PlanOptions) -> Result<Plan, Problems> {
    if let Some(name) = &options.watch.cluster
        && !is_allowed_by_kind(name)
    {
        let message = format!("kind allows no cluster named {name:?}");
        let help = "use lower-case letters, digits, '.' and '-', or leave --name out";
        return Err(Problem::without_position(message).with_help(help).into());
    }

    let Cmd { program, args, .. } = command.with_escaped_templates();
    let task = json!({
        "name": JOB_NAME,
        "cmd": program,
        "args": args,
        "timeout": format!("{}s", FOREVER.as_secs()),
    });
    let workflow = to_yaml_compatible_json(&json!({"version": 2, "tasks": [task]}));

    let mut file = plan_text(Path::new(JOB_NAME), &workflow, options, None)?;
    let mut plan = file.plans.swap_remove(0);
    if let (Some(watch), Step::Cmd(cmd)) = (&mut plan.watch, &mut plan.tasks[0].step) {
        watch.job = Some(JobKind::WrappedCommand);
        cmd.is_wrapped = true;
        plan.file = shell::abbreviated_command_line(&cmd.words());
    }
    // These are about the text of a file, which the user has not written.
    plan.line_warnings.clear();
    plan.task_lines.clear();
    Ok(plan)
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_checks::judge::write_job_file;

    #[test]
    fn a_wrapped_command_keeps_its_arguments() {
        let args = [
            "{{.State.Pid}}",
            "{{{ a }}}",
            "$HOME",
            "",
            "a\n\"b\"\t\u{1b}",
            "\u{7f}\u{fffe}",
            "1",
            "true",
        ]
        .map(str::to_owned);

        let command = Cmd {
            program: "./my job".into(),
            args: args.into(),
            dir: None,
            is_wrapped: true,
        };

        let plan = plan_wrapped_command(&command, &PlanOptions::default()).unwrap();

        assert_eq!(plan.tasks[0].local_command(), Some(command));
        assert_eq!(plan.warnings().count(), 0);
    }

    #[test]
    fn the_file_that_the_judge_suggests_runs_the_same_command() {
        let command = Cmd {
            program: "./my job".into(),
            args: ["{{.State}}", "a: \"b\"\n", "1"].map(str::to_owned).into(),
            ..Cmd::default()
        };

        let text = write_job_file(
            &command,
            Some("1.36"),
            "breaks: {nodes: cp2, harm: [crash]}",
        );

        let file = plan_text("job.yaml".as_ref(), &text, &PlanOptions::default(), None).unwrap();
        let task = &file.plans[0].tasks[0];
        assert_eq!(task.local_command(), Some(command));
        assert!(task.breaks.is_some());
        let watch = file.plans[0].watch.as_ref().unwrap();
        assert_eq!(watch.cluster.as_deref(), Some("1.36"));
    }
}
