//! The lanes of the timeline. What would overlap in a lane gets a row of its own, so that nothing is hidden.

use std::cmp::Reverse;
use std::time::Duration;

use serde::Serialize;

use super::css_class;
use super::time_axis::{Position, Scale};
use joinder_system::clock::{Stamp, human_duration};
use joinder_system::time_range::TimeRange;

/// The part of the axis that a numbered circle covers on a phone.
const CIRCLE_WIDTH: f64 = 0.055;
/// Less cannot be seen at any zoom.
const MIN_OVERLAP: Duration = Duration::from_millis(1);

/// How the label of a lane looks. Its serialized name is the CSS class.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum LabelStyle {
    #[serde(rename = "head")]
    Heading,
    #[serde(rename = "sub")]
    Indented,
    Node,
}

#[derive(Serialize)]
pub(super) struct Lane {
    label: String,
    style: LabelStyle,
    row_count: usize,
    items: Vec<Item>,
}

/// A bar, or a mark for a moment.
#[derive(Clone, Serialize)]
pub(super) struct Item {
    id: String,
    /// CSS classes, separated by spaces.
    class: String,
    /// What is written on it.
    text: String,
    /// The label of its lane, after that of the lane's heading.
    lane: String,
    description: String,
    position: Position,
    /// Empty for a moment.
    duration: String,
    row: usize,
    /// The time in which it takes up its row.
    #[serde(skip)]
    extent: TimeRange,
}

/// Bars and marks are added to the lane that was started last.
pub(super) struct Lanes {
    started: Vec<Lane>,
    scale: Scale,
    last_heading: String,
    item_count: usize,
}

impl Lanes {
    pub(super) fn new(scale: Scale) -> Self {
        Self {
            started: Vec::new(),
            scale,
            last_heading: String::new(),
            item_count: 0,
        }
    }

    /// Starts a new lane below the earlier ones. It is left out if it stays empty, unless others are indented below it.
    pub(super) fn start_lane(&mut self, label: &str, style: LabelStyle) {
        if style != LabelStyle::Indented {
            label.clone_into(&mut self.last_heading);
        }
        self.started.push(Lane {
            label: label.to_owned(),
            style,
            row_count: 0,
            items: Vec::new(),
        });
    }

    pub(super) fn add_bar(&mut self, range: TimeRange, class: &str, text: &str, description: &str) {
        let bar = Item {
            text: text.to_owned(),
            duration: human_duration(range.duration()),
            ..self.new_item(range, &format!("bar {class}"), description)
        };
        self.push(bar);
    }

    pub(super) fn add_unlabelled_bar(&mut self, range: TimeRange, class: &str, description: &str) {
        self.add_bar(range, class, "", description);
    }

    /// Marks a moment. Links can lead to it if it has an `id`.
    pub(super) fn add_diamond(&mut self, id: Option<&str>, time: Stamp, class: &str, text: &str) {
        let class = format!("{} {class}", css_class::DIAMOND);
        let mut mark = self.new_item(TimeRange::new(time, time), &class, text);
        if let Some(id) = id {
            id.clone_into(&mut mark.id);
        }
        self.push(mark);
    }

    /// Marks the event of the account that has this number.
    pub(super) fn add_circle(&mut self, number: usize, time: Stamp, description: &str) {
        let width = Duration::from_secs_f64(self.scale.length_in_seconds() * CIRCLE_WIDTH);
        let circle = Item {
            id: format!("a{number}"),
            text: number.to_string(),
            extent: TimeRange::new(time, time.after(width)),
            ..self.new_item(TimeRange::new(time, time), css_class::CIRCLE, description)
        };
        self.push(circle);
    }

    pub(super) fn has_bar_of_class(&self, class: &str) -> bool {
        let items = self.started.iter().flat_map(|lane| &lane.items);
        items
            .flat_map(|item| item.class.split(' '))
            .any(|own| own == class)
    }

    /// The lanes, and all their items in the order of time.
    pub(super) fn finish(mut self) -> (Vec<Lane>, Vec<Item>) {
        self.started
            .retain(|lane| !lane.items.is_empty() || lane.style == LabelStyle::Node);

        let mut all_items = Vec::new();
        for lane in &mut self.started {
            lane.assign_rows();
            all_items.extend_from_slice(&lane.items);
            // Short bars are drawn wider than they are, and must lie on top of their neighbours.
            lane.items
                .sort_by_key(|item| Reverse(item.extent.duration()));
        }
        all_items.sort_by_key(|item| item.extent.start.mono);
        (self.started, all_items)
    }

    fn new_item(&mut self, range: TimeRange, class: &str, description: &str) -> Item {
        self.item_count += 1;
        let lane = match self.started.last() {
            Some(lane) if lane.style == LabelStyle::Indented => {
                format!("{}, {}", self.last_heading, lane.label)
            }
            _ => self.last_heading.clone(),
        };
        Item {
            id: format!("b{}", self.item_count),
            class: class.to_owned(),
            text: String::new(),
            lane,
            description: description.to_owned(),
            position: self.scale.position(range),
            duration: String::new(),
            row: 0,
            extent: range,
        }
    }

    fn push(&mut self, item: Item) {
        if let Some(lane) = self.started.last_mut() {
            lane.items.push(item);
        }
    }
}

impl Lane {
    /// Puts each item into the first row that is free at its start.
    fn assign_rows(&mut self) {
        self.items.sort_by_key(|item| item.extent.start.mono);

        let mut row_ends: Vec<Stamp> = Vec::new();
        for item in &mut self.items {
            let TimeRange { start, end } = item.extent;
            let is_free = |row_end: &Stamp| row_end.since(start) < MIN_OVERLAP;
            if let Some(row) = row_ends.iter().position(is_free) {
                item.row = row;
                row_ends[row] = end;
            } else {
                item.row = row_ends.len();
                row_ends.push(end);
            }
        }
        self.row_count = row_ends.len().max(1);
    }
}
