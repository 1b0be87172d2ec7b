//! The queues and filters of a slow network. The layouts are those of `linux/pkt_sched.h` and `linux/pkt_cls.h`.
//!
//! A slow queue for only some destinations hangs below a class of HTB, which sends all unclassified packets at once.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use nix::libc::{RTM_NEWQDISC, RTM_NEWTCLASS, RTM_NEWTFILTER};
use serde::{Deserialize, Serialize};

use super::netlink::{
    Interface, Place, QueueCounters, ROOT, attribute, decode_words, encode_words,
};
use crate::{PROGRAM_PATH, SUBCOMMAND};

const CLUSTER_INTERFACE: &str = "eth0";
/// As `tc` prints them: `1:`, `1:1` and `2:`.
const CLASSIFIER: u32 = 0x1_0000;
const SLOW_CLASS: u32 = 0x1_0001;
const SLOW_QUEUE: u32 = 0x2_0000;

const BURST_BYTES: u32 = 64 << 10;
/// The start of a `tc_ratespec` whose link layer is Ethernet, so that it needs no table.
const ETHERNET: u32 = u32::from_ne_bytes([0, 1, 0, 0]);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Shape {
    /// Bytes per second, with a token bucket, which more kernels have than netem.
    Rate(u32),
    Impaired(Impairment),
}

/// What netem does to each packet.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Impairment {
    pub latency: Duration,
    pub jitter: Duration,
    /// `u32::MAX` stands for all packets.
    pub loss: u32,
    pub bytes_per_second: Option<u32>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum TrafficCommand {
    /// Without `destinations`, it applies to everything that the node sends.
    Apply {
        shape: Shape,
        destinations: Option<Vec<IpAddr>>,
    },
    /// Prints the effect so far, if there is any.
    Prove(Shape),
    Heal,
    /// For a container that is removed afterwards.
    TryNetem,
}

impl TrafficCommand {
    /// The command line that carries it out in a node.
    pub fn to_argv(&self) -> Vec<String> {
        let json = serde_json::to_string(self).unwrap_or_default();
        [PROGRAM_PATH, SUBCOMMAND, "--traffic", &json]
            .map(str::to_owned)
            .into()
    }

    /// Returns what to print.
    pub fn run(&self) -> io::Result<Option<String>> {
        match self {
            Self::Apply {
                shape,
                destinations,
            } => {
                shape.apply(
                    &Interface::open(CLUSTER_INTERFACE)?,
                    destinations.as_deref(),
                )?;
            }
            Self::Prove(shape) => {
                let counters = Interface::open(CLUSTER_INTERFACE)?.read_counters(SLOW_QUEUE)?;
                return Ok(counters.and_then(|counters| shape.describe_effect(&counters)));
            }
            Self::Heal => Interface::open(CLUSTER_INTERFACE)?.clear()?,
            Self::TryNetem => {
                Shape::Impaired(Impairment::default()).apply(&Interface::open("lo")?, None)?;
            }
        }
        Ok(None)
    }
}

impl Shape {
    fn apply(self, interface: &Interface, destinations: Option<&[IpAddr]>) -> io::Result<()> {
        interface.clear()?;
        let mut place = Place {
            handle: SLOW_QUEUE,
            parent: ROOT,
            ..Place::default()
        };
        if let Some(destinations) = destinations {
            add_slow_class(interface)?;
            for address in destinations {
                add_filter(interface, *address)?;
            }
            place.parent = SLOW_CLASS;
        }

        match self {
            Self::Rate(rate) => {
                interface.add(RTM_NEWQDISC, place, "tbf", &token_bucket_options(rate))
            }
            Self::Impaired(impairment) => {
                interface.add(RTM_NEWQDISC, place, "netem", &netem_options(impairment))
            }
        }
    }

    fn describe_effect(self, counters: &QueueCounters) -> Option<String> {
        let QueueCounters {
            sent,
            dropped,
            throttled,
        } = *counters;
        match self {
            Self::Rate(_) => {
                (throttled > 0).then(|| format!("packets had to wait {throttled} times"))
            }
            Self::Impaired(impairment) if impairment.loss > 0 => {
                (dropped > 0).then(|| format!("{dropped} packets were dropped, and {sent} sent"))
            }
            Self::Impaired(_) => (sent > 0).then(|| format!("{sent} packets were delayed")),
        }
    }
}

fn add_slow_class(interface: &Interface) -> io::Result<()> {
    const TCA_HTB_PARMS: u16 = 1;
    const TCA_HTB_INIT: u16 = 2;

    let (version, rate_to_quantum, no_default_class) = (3, 10, 0);
    let settings = encode_words(&[version, rate_to_quantum, no_default_class, 0, 0]);
    let place = Place {
        handle: CLASSIFIER,
        parent: ROOT,
        ..Place::default()
    };
    interface.add(
        RTM_NEWQDISC,
        place,
        "htb",
        &attribute(TCA_HTB_INIT, &settings),
    )?;

    // The class itself limits nothing.
    let rate = [ETHERNET, 0, u32::MAX];
    let (burst_ticks, quantum) = (1 << 20, BURST_BYTES);
    let settings =
        encode_words(&[&rate[..], &rate, &[burst_ticks, burst_ticks, quantum, 0, 0]].concat());
    let place = Place {
        handle: SLOW_CLASS,
        parent: CLASSIFIER,
        ..Place::default()
    };
    interface.add(
        RTM_NEWTCLASS,
        place,
        "htb",
        &attribute(TCA_HTB_PARMS, &settings),
    )
}

fn add_filter(interface: &Interface, destination: IpAddr) -> io::Result<()> {
    const TCA_U32_CLASSID: u16 = 1;
    const TCA_U32_SEL: u16 = 5;
    const TC_U32_TERMINAL: u8 = 1;

    let (protocol, offset_in_header, word_count, words) = match destination {
        IpAddr::V4(address) => (0x0800_u16, 16, 1, decode_words(&address.octets())),
        IpAddr::V6(address) => (0x86dd, 24, 4, decode_words(&address.octets())),
    };
    let mut selector = vec![
        u32::from_ne_bytes([TC_U32_TERMINAL, 0, word_count, 0]),
        0,
        0,
        0,
    ];
    for (word, offset) in words.into_iter().zip((offset_in_header..).step_by(4)) {
        let mask = u32::MAX;
        selector.extend([mask, word, offset, 0]);
    }

    // Each protocol needs a priority of its own.
    let priority = u32::from(protocol);
    let place = Place {
        handle: 0,
        parent: CLASSIFIER,
        priority_and_protocol: priority << 16 | u32::from(protocol.to_be()),
    };
    let options = [
        attribute(TCA_U32_CLASSID, &SLOW_CLASS.to_ne_bytes()),
        attribute(TCA_U32_SEL, &encode_words(&selector)),
    ];
    interface.add(RTM_NEWTFILTER, place, "u32", &options.concat())
}

fn token_bucket_options(bytes_per_second: u32) -> Vec<u8> {
    const TCA_TBF_PARMS: u16 = 1;
    const TCA_TBF_BURST: u16 = 6;

    // A packet waits for up to 400 ms.
    let queue_bytes = bytes_per_second / 10 * 4 + BURST_BYTES;
    let no_peak_rate = [ETHERNET, 0, 0];
    let settings = [
        [ETHERNET, 0, bytes_per_second],
        no_peak_rate,
        [queue_bytes, 0, 0],
    ];
    [
        attribute(TCA_TBF_PARMS, &encode_words(settings.as_flattened())),
        attribute(TCA_TBF_BURST, &BURST_BYTES.to_ne_bytes()),
    ]
    .concat()
}

fn netem_options(impairment: Impairment) -> Vec<u8> {
    const TCA_NETEM_RATE: u16 = 6;
    const TCA_NETEM_LATENCY64: u16 = 10;
    const TCA_NETEM_JITTER64: u16 = 11;
    const QUEUE_PACKETS: u32 = 10_000;

    let nanoseconds = |time: Duration| {
        i64::try_from(time.as_nanos())
            .unwrap_or(i64::MAX)
            .to_ne_bytes()
    };
    let mut options = encode_words(&[0, QUEUE_PACKETS, impairment.loss, 0, 0, 0]);
    options.extend(attribute(
        TCA_NETEM_LATENCY64,
        &nanoseconds(impairment.latency),
    ));
    options.extend(attribute(
        TCA_NETEM_JITTER64,
        &nanoseconds(impairment.jitter),
    ));
    if let Some(rate) = impairment.bytes_per_second {
        options.extend(attribute(TCA_NETEM_RATE, &encode_words(&[rate, 0, 0, 0])));
    }
    options
}
