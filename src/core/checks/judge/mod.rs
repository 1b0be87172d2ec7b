//! The one path from events to verdicts. Live runs, kinder's workflows and replays all use it.
//!
//! `case_judge.rs` folds the events of a case into facts, `ruling.rs` says what each failed check means, and `decision.rs` what follows
//! for the case. `conclusion.rs` turns results into an exit code. `live.rs` only feeds the judge.

mod advice;
mod case_facts;
mod case_judge;
mod circumstances;
mod cluster_verdict;
mod conclusion;
mod decided_task;
mod decision;
mod live;
mod overload;
mod ruling;
mod running_task;

pub use advice::write_job_file;
pub use case_facts::{CaseFacts, CustomPrograms, StepResult, TaskFacts};
pub use case_judge::Judge;
pub use conclusion::{Conclusion, InconclusivePolicy, ResultCode, decide_exit_code};
pub use decided_task::TaskFailure;
pub use decision::{CaseResult, Decision};
pub use live::LiveJudge;
pub use running_task::RunningTask;
