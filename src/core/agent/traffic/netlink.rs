//! Requests for traffic control on one interface: `linux/rtnetlink.h`.

use std::fs;
use std::io::{self, Read};
use std::iter;

use nix::libc::{
    AF_NETLINK, NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_REQUEST, NLMSG_DONE, NLMSG_ERROR,
    RTM_DELQDISC, RTM_GETQDISC, TCA_KIND, TCA_OPTIONS, TCA_STATS,
};
use socket2::{Domain, Socket, Type};

/// The parent of an interface's first queue.
pub(super) const ROOT: u32 = u32::MAX;

/// Of `nlmsghdr`, `tcmsg` and `rtattr`.
const MESSAGE_HEADER_BYTES: usize = 16;
const TC_HEADER_BYTES: usize = 20;
const ATTRIBUTE_HEADER_BYTES: usize = 4;
const ALIGNMENT: usize = 4;
const MAX_REPLY_BYTES: usize = 64 << 10;

/// Where a queue, a class or a filter is in the interface's tree.
#[derive(Clone, Copy, Default)]
pub(super) struct Place {
    pub(super) handle: u32,
    pub(super) parent: u32,
    /// Only filters have one.
    pub(super) priority_and_protocol: u32,
}

pub(super) struct QueueCounters {
    pub(super) sent: u32,
    pub(super) dropped: u32,
    pub(super) throttled: u32,
}

pub(super) struct Interface {
    socket: Socket,
    index: u32,
}

impl Interface {
    pub(super) fn open(name: &str) -> io::Result<Self> {
        let index = fs::read_to_string(format!("/sys/class/net/{name}/ifindex"))?;
        Ok(Self {
            socket: Socket::new(Domain::from(AF_NETLINK), Type::DGRAM, None)?,
            index: index.trim().parse().map_err(io::Error::other)?,
        })
    }

    /// Fails with [`io::ErrorKind::Unsupported`] if the kernel lacks this `kind` of queue or filter.
    pub(super) fn add(
        &self,
        message_type: u16,
        place: Place,
        kind: &str,
        options: &[u8],
    ) -> io::Result<()> {
        let attributes = [
            attribute(TCA_KIND, format!("{kind}\0").as_bytes()),
            attribute(TCA_OPTIONS, options),
        ];
        match self.request(
            message_type,
            NLM_F_ACK | NLM_F_CREATE,
            place,
            &attributes.concat(),
        ) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(io::Error::new(
                io::ErrorKind::Unsupported,
                format!("this kernel has no {kind}"),
            )),
            result => result.map(drop),
        }
    }

    /// Restores the default queue, unless the interface has it already.
    pub(super) fn clear(&self) -> io::Result<()> {
        let root = Place {
            parent: ROOT,
            ..Place::default()
        };
        match self.request(RTM_DELQDISC, NLM_F_ACK, root, &[]) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result.map(drop),
        }
    }

    pub(super) fn read_counters(&self, handle: u32) -> io::Result<Option<QueueCounters>> {
        let queues = self.request(RTM_GETQDISC, NLM_F_DUMP, Place::default(), &[])?;
        let queue = queues.iter().find(|queue| {
            matches!(decode_words(queue)[..], [_family, index, found, ..] if index == self.index && found == handle)
        });
        Ok(queue.and_then(|queue| parse_counters(queue)))
    }

    /// Returns the payloads of the replies.
    fn request(
        &self,
        message_type: u16,
        flags: i32,
        place: Place,
        attributes: &[u8],
    ) -> io::Result<Vec<Vec<u8>>> {
        let length = u32::try_from(MESSAGE_HEADER_BYTES + TC_HEADER_BYTES + attributes.len())
            .map_err(io::Error::other)?;
        let flags = u16::try_from(NLM_F_REQUEST | flags).map_err(io::Error::other)?;
        let (sequence, sender, family) = (0, 0, 0);

        let mut message = length.to_ne_bytes().to_vec();
        message.extend(message_type.to_ne_bytes());
        message.extend(flags.to_ne_bytes());
        message.extend(encode_words(&[
            sequence,
            sender,
            family,
            self.index,
            place.handle,
            place.parent,
            place.priority_and_protocol,
        ]));
        message.extend(attributes);
        self.socket.send(&message)?;
        self.read_replies()
    }

    fn read_replies(&self) -> io::Result<Vec<Vec<u8>>> {
        let mut payloads = Vec::new();
        let mut buffer = vec![0; MAX_REPLY_BYTES];
        loop {
            let length = (&self.socket).read(&mut buffer)?;
            for (message_type, payload) in split_messages(&buffer[..length]) {
                if ![NLMSG_ERROR, NLMSG_DONE].contains(&message_type.into()) {
                    payloads.push(payload.to_vec());
                    continue;
                }
                return match payload.first_chunk().map(|code| i32::from_ne_bytes(*code)) {
                    Some(0) | None => Ok(payloads),
                    Some(code) => Err(io::Error::from_raw_os_error(-code)),
                };
            }
        }
    }
}

/// Yields the type and the payload of each.
fn split_messages(mut bytes: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    iter::from_fn(move || {
        let (length, rest) = bytes.split_first_chunk()?;
        let length = u32::from_ne_bytes(*length) as usize;
        let message = (
            u16::from_ne_bytes(*rest.first_chunk()?),
            bytes.get(MESSAGE_HEADER_BYTES..length)?,
        );
        bytes = bytes
            .get(length.next_multiple_of(ALIGNMENT)..)
            .unwrap_or_default();
        Some(message)
    })
}

fn parse_counters(queue: &[u8]) -> Option<QueueCounters> {
    let mut attributes = queue.get(TC_HEADER_BYTES..)?;
    loop {
        let (length, rest) = attributes.split_first_chunk()?;
        let length = usize::from(u16::from_ne_bytes(*length));
        let value = attributes.get(ATTRIBUTE_HEADER_BYTES..length)?;
        if u16::from_ne_bytes(*rest.first_chunk()?) == TCA_STATS
            && let [_bytes, _more_bytes, sent, dropped, throttled, ..] = decode_words(value)[..]
        {
            return Some(QueueCounters {
                sent,
                dropped,
                throttled,
            });
        }
        attributes = attributes.get(length.next_multiple_of(ALIGNMENT)..)?;
    }
}

pub(super) fn attribute(attribute_type: u16, value: &[u8]) -> Vec<u8> {
    let length = u16::try_from(ATTRIBUTE_HEADER_BYTES + value.len()).unwrap_or(u16::MAX);
    let mut bytes = [&length.to_ne_bytes(), &attribute_type.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(ALIGNMENT), 0);
    bytes
}

pub(super) fn encode_words(words: &[u32]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_ne_bytes()).collect()
}

pub(super) fn decode_words(bytes: &[u8]) -> Vec<u32> {
    let (words, _) = bytes.as_chunks();
    words.iter().copied().map(u32::from_ne_bytes).collect()
}
