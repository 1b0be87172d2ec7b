//! What people see while joinder runs, and when it ends.

pub(super) mod cluster_snapshot;
pub(super) mod event_text;
pub(super) mod kinder_lines;
pub(super) mod live_frame;
pub(super) mod live_view;
pub(super) mod merged_output;
pub(super) mod output_mode;
pub(super) mod pause;
pub(super) mod printer;
pub(super) mod render_event;
mod rows;
pub(super) mod slow_tasks;
pub(super) mod summary;
pub(super) mod watch_output;
mod watch_table;
