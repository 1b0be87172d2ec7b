//! What people see while joinder runs, and when it ends.

pub(crate) mod event_text;
pub(crate) mod kinder_lines;
pub(crate) mod live_frame;
pub(crate) mod live_view;
pub(crate) mod mode;
pub(crate) mod print;
pub(crate) mod slow_tasks;
pub(crate) mod summary;
pub(crate) mod watch_output;
pub(crate) mod watch_table;
