//! The agent's standard input and output.
//!
//! tokio's `Stdin` and `Stdout` wake another thread for each read and write, which costs more than most messages. Docker gives a process pipes, and those
//! can be polled like sockets.

use std::io;
use std::os::fd::AsFd;

use tokio::io::{Stdin, Stdout};
use tokio::net::unix::pipe::{Receiver, Sender};
use tokio_util::either::Either;

/// Returns the agent's standard input. If it is a pipe, it is polled directly, which is cheaper than tokio's `Stdin`.
pub(super) fn input() -> Either<Receiver, Stdin> {
    let descriptor = io::stdin().as_fd().try_clone_to_owned();
    match descriptor.and_then(Receiver::from_owned_fd) {
        Ok(pipe) => Either::Left(pipe),
        Err(_not_a_pipe) => Either::Right(tokio::io::stdin()),
    }
}

/// Returns the agent's standard output. If it is a pipe, it is polled directly, which is cheaper than tokio's `Stdout`.
pub(super) fn output() -> Either<Sender, Stdout> {
    let descriptor = io::stdout().as_fd().try_clone_to_owned();
    match descriptor.and_then(Sender::from_owned_fd) {
        Ok(pipe) => Either::Left(pipe),
        Err(_not_a_pipe) => Either::Right(tokio::io::stdout()),
    }
}
