//! The faults, one file each. To add one, write the file and add its `mod` and a line in the table: the key in a workflow, and the type of
//! its keys.

mod bandwidth;
mod certificate;
mod crash_all;
mod delay;
mod disk_full;
mod disk_slow;
mod drop_answer;
mod hold;
mod kill;
mod manifest;
mod partition;
mod pause;
mod power_off;
mod refuse;
mod restart;
mod slow_network;

super::action_trait::faults! {
    "dropAnswer": drop_answer::DropAnswer,
    "delay": delay::Delay,
    "refuse": refuse::Refuse,
    "hold": hold::Hold,
    "kill": kill::Kill,
    "pause": pause::Pause,
    "restart": restart::Restart,
    "crashAll": crash_all::CrashAll,
    "powerOff": power_off::PowerOff,
    "partition": partition::Partition,
    "bandwidth": bandwidth::Bandwidth,
    "slowNetwork": slow_network::SlowNetwork,
    "diskFull": disk_full::DiskFull,
    "diskSlow": disk_slow::DiskSlow,
    "certificate": certificate::BadCertificate,
    "manifest": manifest::Manifest,
}
