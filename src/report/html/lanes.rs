//! The geometry of the timeline: lanes below each other, with bars and flags on them. Heights are in pixels, horizontal
//! positions in percent.

use serde::Serialize;

use super::time_axis::Scale;
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// The ticks above the lanes, and again below them.
const AXIS_HEIGHT: u32 = 22;
pub(super) const TALL_LANE_HEIGHT: u32 = 20;
pub(super) const LOW_LANE_HEIGHT: u32 = 15;
pub(super) const LANE_GAP: u32 = 3;
/// To the right of this position, a flag has its text on its left.
const RIGHT_EDGE: f64 = 0.9;

/// How the label of a lane looks. Its serialized name is the CSS class.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum LabelStyle {
    #[serde(rename = "head")]
    Heading,
    #[serde(rename = "sub")]
    Indented,
    Node,
}

#[derive(Serialize)]
pub(super) struct Label {
    y: u32,
    #[serde(rename = "h")]
    height: u32,
    text: String,
    class: LabelStyle,
}

#[derive(Serialize)]
pub(super) struct Bar {
    x: String,
    y: u32,
    width: String,
    height: u32,
    /// CSS classes, separated by spaces.
    class: String,
    text: String,
    /// The smallest zoom level at which the text fits.
    text_zoom: Option<u32>,
    /// The tooltip.
    title: String,
    #[serde(skip)]
    has_duration: bool,
}

/// A moment on a lane.
#[derive(Serialize)]
pub(super) struct Flag {
    x: String,
    y: u32,
    #[serde(rename = "h")]
    height: u32,
    text: String,
    #[serde(rename = "left")]
    is_text_on_left: bool,
    title: String,
}

/// Bars and flags are added to the lane that was started last.
#[derive(Serialize)]
pub(super) struct Lanes {
    labels: Vec<Label>,
    bars: Vec<Bar>,
    flags: Vec<Flag>,
    #[serde(skip)]
    scale: Scale,
    #[serde(skip)]
    current: CurrentLane,
    #[serde(skip)]
    next_y: u32,
}

#[derive(Default)]
struct CurrentLane {
    top: u32,
    height: u32,
    row: u32,
}

impl CurrentLane {
    fn top_of_row(&self, row: u32) -> u32 {
        self.top + row * (self.height + LANE_GAP)
    }
}

impl Lanes {
    pub(super) fn new(scale: Scale) -> Self {
        Self {
            labels: Vec::new(),
            bars: Vec::new(),
            flags: Vec::new(),
            scale,
            current: CurrentLane::default(),
            next_y: AXIS_HEIGHT,
        }
    }

    /// The top of the next lane.
    pub(super) fn next_y(&self) -> u32 {
        self.next_y
    }

    pub(super) fn total_height(&self) -> u32 {
        self.next_y + AXIS_HEIGHT
    }

    /// A bar without a duration cannot be seen, and does not count.
    pub(super) fn has_bar_of_class(&self, class: &str) -> bool {
        self.bars
            .iter()
            .filter(|bar| bar.has_duration)
            .flat_map(|bar| bar.class.split(' '))
            .any(|bar_class| bar_class == class)
    }

    pub(super) fn add_space(&mut self, height: u32) {
        self.next_y += height;
    }

    /// Starts a new lane below the earlier ones. The following bars and flags go into its first
    /// row.
    pub(super) fn start_lane(&mut self, label: &str, style: LabelStyle, height: u32) {
        let top = self.next_y;
        self.labels.push(Label {
            y: top,
            height,
            text: label.to_owned(),
            class: style,
        });

        self.current = CurrentLane {
            top,
            height,
            row: 0,
        };
        self.make_room_for_selected_row();
    }

    /// Puts the following bars into this row of the lane, which grows as needed.
    pub(super) fn select_row(&mut self, row: u32) {
        self.current.row = row;
        self.make_room_for_selected_row();
    }

    /// Makes sure that the next lane starts below the selected row of the current one.
    fn make_room_for_selected_row(&mut self) {
        let below_row = self.current.top_of_row(self.current.row + 1);
        self.next_y = self.next_y.max(below_row);
    }

    /// Adds a bar to the selected row of the current lane. `class` has its CSS classes, and `text`
    /// is written on it at the zoom levels at which that fits. The bar's times are appended to
    /// `tooltip`.
    pub(super) fn add_bar(&mut self, range: TimeRange, class: &str, text: &str, tooltip: &str) {
        let scale = self.scale;
        let title = format!(
            "{tooltip}\n{} to {} ({})",
            scale.format_time(range.start),
            scale.format_time(range.end),
            human_duration(range.duration())
        );

        self.bars.push(Bar {
            x: scale.x_percent(range.start),
            y: self.current.top_of_row(self.current.row),
            width: scale.width_percent(range),
            height: self.current.height,
            class: class.to_owned(),
            text: text.to_owned(),
            text_zoom: scale.zoom_to_fit(text, range),
            title,
            has_duration: !range.duration().is_zero(),
        });
    }

    pub(super) fn add_unlabelled_bar(&mut self, range: TimeRange, class: &str, tooltip: &str) {
        self.add_bar(range, class, "", tooltip);
    }

    /// Marks a moment on the current lane with a short text.
    pub(super) fn add_flag(&mut self, time: Stamp, text: &str, tooltip: String) {
        self.flags.push(Flag {
            x: self.scale.x_percent(time),
            y: self.current.top,
            height: self.current.height,
            text: text.to_owned(),
            is_text_on_left: self.scale.position(time) > RIGHT_EDGE,
            title: tooltip,
        });
    }
}

/// Spreads time ranges over rows so that those in one row do not overlap, and returns the row of
/// each. A range goes into the first row that is free at its start.
pub(super) fn assign_rows(ranges: impl Iterator<Item = TimeRange>) -> Vec<u32> {
    let mut rows = OccupiedRows::default();
    let mut assigned_rows = Vec::new();
    for range in ranges {
        let row = rows.occupy_first_free(range);
        assigned_rows.push(u32::try_from(row).unwrap_or(0));
    }
    assigned_rows
}

#[derive(Default)]
struct OccupiedRows {
    /// For each row, the end of the last range in it.
    row_ends: Vec<Stamp>,
}

impl OccupiedRows {
    /// Puts `range` into the first row that is free at its start, and returns that row's index.
    fn occupy_first_free(&mut self, range: TimeRange) -> usize {
        for (row, end) in self.row_ends.iter_mut().enumerate() {
            if *end <= range.start {
                *end = range.end;
                return row;
            }
        }

        let new_row = self.row_ends.len();
        self.row_ends.push(range.end);
        new_row
    }
}
