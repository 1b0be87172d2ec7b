//! An engine in memory, for tests: each call is recorded, then executed by the rules of a real engine (Docker, `moby/daemon`), refused, or
//! never answered.
//!
//! Like a real engine, it knows nothing of what runs in containers: the test provides processes as a [`FakeProgram`].

use std::collections::BTreeMap;
use std::future::pending;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt;
use tokio::io::{AsyncWriteExt, DuplexStream, duplex};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::io::ReaderStream;
use tokio_util::sync::CancellationToken;

use crate::engine::api::{EngineHost, Pipe, Result, last_lines};
use crate::engine::archive::read_files;
use crate::engine::label::Labels;
use crate::engine::{
    Container, ContainerEngine, ContainerSpec, EngineError, EngineErrorKind, EngineInfo, Exec,
    Image, Network, NetworkAttachment, NetworkSpec, OutputChunk, PullProgress, Tar, Volume,
};
use joinder_system::lock;

/// The duration of a call. Not zero, so that parallel calls overlap.
const CALL_LATENCY: Duration = Duration::from_millis(1);
/// How much a process can write before it is read.
const PIPE_BUFFER_BYTES: usize = 64 * 1024;
const SIGKILL_EXIT_CODE: i64 = 137;

type Reply<T> = Result<T, Refusal>;
/// Contents by path.
type Files = BTreeMap<String, Vec<u8>>;

/// A call to the engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EngineCall {
    /// As in error messages: `create container`.
    pub action: &'static str,
    /// The object of the action; empty for lists.
    pub target: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FailingCalls {
    /// The call with this number, from 1.
    Nth(usize),
    /// The call with this number and all later ones, as if the engine had stopped.
    FromNth(usize),
    /// The next `times` calls with this action and target.
    Next {
        action: &'static str,
        target: String,
        /// `usize::MAX` for all.
        times: usize,
    },
}

impl FailingCalls {
    /// Returns whether `call`, which is the engine's call number `number` (from 1), must fail. A match uses up one of `times`.
    fn matches_and_count(&mut self, number: usize, call: &EngineCall) -> bool {
        match self {
            Self::Nth(failing) => number == *failing,
            Self::FromNth(first_failing) => number >= *first_failing,
            Self::Next {
                action,
                target,
                times,
            } => {
                let is_match = *times > 0 && *action == call.action && *target == call.target;
                if is_match {
                    *times -= 1;
                }
                is_match
            }
        }
    }
}

/// How a call fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureMode {
    /// It is not executed, and an error is returned.
    Refuse(EngineErrorKind),
    /// It is not executed, and there is no answer.
    Hang,
    /// It is executed after this time, even if the caller has gone, and there is no answer.
    ExecuteAfter(Duration),
}

/// A process started by `exec`.
pub struct FakeProcess {
    pub container: String,
    /// The container's address, if it is in a network.
    pub address: Option<Ipv4Addr>,
    pub argv: Vec<String>,
    /// Its standard input; ends when the caller drops or closes its side.
    pub input: DuplexStream,
    /// Its standard output.
    pub output: DuplexStream,
}

/// Implements all processes of all containers.
#[async_trait]
pub trait FakeProgram: Send + Sync {
    /// Runs one process and returns its exit code. Dropped if the container ends first.
    async fn run(&self, process: FakeProcess) -> i64;
}

/// Programs that exit immediately with success.
#[async_trait]
impl FakeProgram for () {
    async fn run(&self, _process: FakeProcess) -> i64 {
        0
    }
}

/// Programs that print this text, and exit with success.
pub struct FixedOutput(pub &'static str);

#[async_trait]
impl FakeProgram for FixedOutput {
    async fn run(&self, mut process: FakeProcess) -> i64 {
        match process.output.write_all(self.0.as_bytes()).await {
            Ok(()) => 0,
            Err(_) => 1,
        }
    }
}

/// An engine in memory. Clones share the same state.
///
/// A call that hangs only returns an error if a [`crate::engine::timeouts::TimeoutEngine`] is used. Meant for tokio's paused time.
#[derive(Clone)]
pub struct FakeEngine {
    program: Arc<dyn FakeProgram>,
    state: Arc<Mutex<State>>,
}

impl FakeEngine {
    /// An empty engine whose containers run `program`.
    pub fn new(program: Arc<dyn FakeProgram>) -> Self {
        Self {
            program,
            state: Arc::default(),
        }
    }

    /// Adds an image; its containers start with these files. The label `arch` sets its architecture.
    pub fn add_image(
        &self,
        name: &str,
        labels: Labels,
        files: impl IntoIterator<Item = (String, Vec<u8>)>,
    ) {
        let files = files.into_iter().collect();
        self.state().add_image(name, labels, files);
    }

    /// Adds an image without labels to the registry.
    pub fn add_to_registry(&self, name: &str, files: impl IntoIterator<Item = (String, Vec<u8>)>) {
        let files = files.into_iter().collect();
        self.state().registry.insert(name.to_owned(), files);
    }

    /// If several rules match a call, the first one applies.
    pub fn fail_calls(&self, calls: FailingCalls, mode: FailureMode) {
        self.state().failure_rules.push(FailureRule { calls, mode });
    }

    /// Cancels `token` when the call with this number, from 1, arrives.
    pub fn cancel_at_call(&self, call_number: usize, token: CancellationToken) {
        self.state()
            .cancellations
            .push(Cancellation { call_number, token });
    }

    /// Makes a container of this name exit immediately when it is started.
    pub fn exit_on_start(&self, name: &str, code: i64, log: &str) {
        let exit = EarlyExit {
            code,
            log: log.to_owned(),
        };
        self.state().early_exits.insert(name.to_owned(), exit);
    }

    /// Makes the container exit with this code, and appends `log` to its log.
    pub fn exit_now(&self, name: &str, code: i64, log: &str) {
        if let Some(container) = self.state().containers.get_mut(name) {
            container.exit(code, log);
        }
    }

    /// The calls so far.
    pub fn calls(&self) -> Vec<EngineCall> {
        self.state().calls.clone()
    }

    pub fn file(&self, container: &str, path: &str) -> Option<Vec<u8>> {
        let state = self.state();
        state.containers.get(container)?.files.get(path).cloned()
    }

    /// Everything with these labels: `container x`, `network y`, `volume z`. Not recorded as a call.
    pub fn objects_with_labels(&self, labels: &[String]) -> Vec<String> {
        let state = self.state();
        let mut objects = Vec::new();
        for container in state.list_containers(labels) {
            objects.push(format!("container {}", container.name));
        }
        for network in state.list_networks(labels) {
            objects.push(format!("network {}", network.name));
        }
        for volume in state.list_volumes(labels) {
            objects.push(format!("volume {}", volume.name));
        }
        objects
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Makes a call. It is executed immediately: dropping the future does not undo it.
    async fn call<T: Send>(
        &self,
        action: &'static str,
        target: &str,
        execute: impl FnOnce(&mut State, &str) -> Reply<T> + Send + 'static,
    ) -> Result<T> {
        let Some(reply) = self.dispatch(action, target, execute) else {
            return pending().await;
        };

        sleep(CALL_LATENCY).await;
        reply.map_err(|refusal| refusal.into_error(action, target))
    }

    /// Records a call, and executes it unless a rule of [`Self::fail_calls`] makes it fail.
    /// Returns `None` if the caller must never get an answer.
    fn dispatch<T>(
        &self,
        action: &'static str,
        target: &str,
        execute: impl FnOnce(&mut State, &str) -> Reply<T> + Send + 'static,
    ) -> Option<Reply<T>> {
        let mut state = self.state();
        let call = EngineCall {
            action,
            target: target.to_owned(),
        };
        let number = state.record_call(call.clone());

        match state.failure_mode(number, &call) {
            None => Some(execute(&mut state, target)),
            Some(FailureMode::Refuse(kind)) => Some(Err(Refusal::new(
                kind,
                "the engine was told to refuse this",
            ))),
            Some(FailureMode::Hang) => None,
            Some(FailureMode::ExecuteAfter(delay)) => {
                let weak_state: Weak<Mutex<State>> = Arc::downgrade(&self.state);
                state.delayed_calls.spawn(async move {
                    sleep(delay).await;
                    if let Some(state) = weak_state.upgrade() {
                        let _ = execute(&mut lock(&state), &call.target);
                    }
                });
                None
            }
        }
    }
}

#[async_trait]
impl ContainerEngine for FakeEngine {
    async fn info(&self) -> Result<EngineInfo> {
        let info = EngineInfo {
            address: "unix:///fake.sock".into(),
            name: "Fake 1.0".into(),
            api_version: "1.41".into(),
            cgroup_version: "1".into(),
            arch: "amd64".into(),
            host: EngineHost::default(),
        };
        self.call("reach", "the container engine", move |_, _| Ok(info))
            .await
    }

    async fn list_containers(&self, labels: &[String]) -> Result<Vec<Container>> {
        let labels = labels.to_vec();
        self.call("list containers", "", move |state, _| {
            Ok(state.list_containers(&labels))
        })
        .await
    }

    async fn inspect_container(&self, name: &str) -> Result<Container> {
        self.call("inspect container", name, |state, name| {
            Ok(state.container_mut(name)?.info.clone())
        })
        .await
    }

    async fn create_container(&self, spec: &ContainerSpec) -> Result<()> {
        let owned_spec = spec.clone();
        self.call("create container", &spec.name, |state, _| {
            state.create_container(owned_spec)
        })
        .await
    }

    async fn start_container(&self, name: &str) -> Result<()> {
        self.call("start container", name, State::start_container)
            .await
    }

    async fn signal_container(&self, name: &str, signal: &str) -> Result<()> {
        let is_kill = signal == "SIGKILL";
        self.call("signal container", name, move |state, name| {
            let container = state.running_container_mut(name)?;
            if is_kill {
                container.exit(SIGKILL_EXIT_CODE, "");
            }
            Ok(())
        })
        .await
    }

    async fn stop_container(&self, name: &str, _grace: Duration) -> Result<()> {
        self.call("stop container", name, |state, name| {
            let container = state.container_mut(name)?;
            if container.is_running() {
                container.exit(0, "");
            }
            Ok(())
        })
        .await
    }

    /// Only the state changes: the processes keep running, but no test uses them while the container is frozen.
    async fn pause_container(&self, name: &str) -> Result<()> {
        self.call("pause container", name, |state, name| {
            state.running_container_mut(name)?.info.state = "paused".into();
            Ok(())
        })
        .await
    }

    async fn resume_container(&self, name: &str) -> Result<()> {
        self.call("resume container", name, |state, name| {
            let container = state.container_mut(name)?;
            if container.info.state == "paused" {
                container.info.state = "running".into();
            }
            Ok(())
        })
        .await
    }

    async fn remove_container(&self, name: &str) -> Result<()> {
        self.call("remove container", name, |state, name| {
            state.containers.remove(name);
            state.volumes.retain(|_, volume| volume.container != name);
            Ok(())
        })
        .await
    }

    async fn container_logs(&self, name: &str, lines: usize) -> Result<String> {
        self.call("read log", name, move |state, name| {
            Ok(last_lines(&state.container_mut(name)?.log, lines))
        })
        .await
    }

    async fn upload_archive(&self, name: &str, tar: Tar) -> Result<()> {
        self.call("write files", name, |state, name| {
            let container = state.container_mut(name)?;
            container.files.extend(read_files(&tar.into_bytes()?)?);
            Ok(())
        })
        .await
    }

    async fn download_archive(
        &self,
        name: &str,
        path: &str,
        writer: &mut (dyn Write + Send),
    ) -> Result<()> {
        let action = "read files";
        let path = path.to_owned();
        let tar = self
            .call(action, name, move |state, name| {
                state.container_mut(name)?.pack(&path)
            })
            .await?;

        writer
            .write_all(&tar)
            .map_err(|error| Refusal::from(error).into_error(action, name))
    }

    async fn exec(&self, name: &str, argv: &[String]) -> Result<Exec> {
        let argv = argv.to_vec();
        let program = self.program.clone();
        self.call("exec", name, |state, name| {
            state.start_process(name, argv, program)
        })
        .await
    }

    async fn exec_exit_code(&self, id: &str) -> Result<Option<i64>> {
        self.call("inspect exec", id, |state, id| state.exec_exit_code(id))
            .await
    }

    async fn list_networks(&self, labels: &[String]) -> Result<Vec<Network>> {
        let labels = labels.to_vec();
        self.call("list networks", "", move |state, _| {
            Ok(state.list_networks(&labels))
        })
        .await
    }

    async fn create_network(&self, spec: &NetworkSpec) -> Result<()> {
        let owned_spec = spec.clone();
        self.call("create network", &spec.name, |state, _| {
            state.create_network(owned_spec)
        })
        .await
    }

    async fn remove_network(&self, name: &str) -> Result<()> {
        self.call("remove network", name, State::remove_network)
            .await
    }

    async fn get_or_create_volume(&self, name: &str, labels: &Labels) -> Result<Volume> {
        let labels = labels.clone();
        self.call("create volume", name, |state, name| {
            Ok(state.get_or_create_volume(name, labels))
        })
        .await
    }

    async fn list_volumes(&self, labels: &[String]) -> Result<Vec<Volume>> {
        let labels = labels.to_vec();
        self.call("list volumes", "", move |state, _| {
            Ok(state.list_volumes(&labels))
        })
        .await
    }

    async fn remove_volume(&self, name: &str) -> Result<()> {
        self.call("remove volume", name, State::remove_volume).await
    }

    async fn list_images(&self, labels: &[String]) -> Result<Vec<Image>> {
        let labels = labels.to_vec();
        self.call("list images", "", move |state, _| {
            Ok(state.list_images(&labels))
        })
        .await
    }

    async fn inspect_image(&self, name: &str) -> Result<Option<Image>> {
        self.call("inspect image", name, |state, name| {
            Ok(state.find_image(name).map(|image| image.info.clone()))
        })
        .await
    }

    async fn save_image(&self, name: &str, writer: &mut (dyn std::io::Write + Send)) -> Result<()> {
        self.call("save image", name, |_, _| Ok(())).await?;
        writer.write_all(name.as_bytes()).expect("written");
        Ok(())
    }

    async fn load_image(&self, archive: &Path) -> Result<()> {
        let name = archive.file_stem().unwrap_or_default().to_string_lossy();
        self.call("load image", &name, |state, name| {
            state.add_image(name, Labels::new(), Files::new());
            Ok(())
        })
        .await
    }

    async fn build_image(&self, name: &str, _context: Tar) -> Result<String> {
        self.call("build image", name, |state, name| {
            state.add_image(name, Labels::new(), Files::new());
            Ok(String::new())
        })
        .await
    }

    async fn pull_image(
        &self,
        name: &str,
        _on_progress: &mut (dyn FnMut(PullProgress) + Send),
    ) -> Result<()> {
        self.call("pull image", name, State::pull_image).await
    }

    async fn tag_image(&self, image: &str, repository: &str, tag: &str) -> Result<()> {
        let new_name = format!("{repository}:{tag}");
        self.call("tag image", image, move |state, image| {
            state.tag_image(image, new_name)
        })
        .await
    }

    async fn remove_image(&self, name: &str) -> Result<()> {
        self.call("remove image", name, |state, name| {
            state.remove_image(name);
            Ok(())
        })
        .await
    }
}

/// An error of the engine, without the action and its target.
struct Refusal {
    kind: EngineErrorKind,
    message: String,
}

impl Refusal {
    fn new(kind: EngineErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
        }
    }

    fn no_such(object: &str, name: &str) -> Self {
        Self::new(
            EngineErrorKind::NotFound,
            format!("No such {object}: {name}"),
        )
    }

    fn into_error(self, action: &'static str, target: &str) -> EngineError {
        EngineError {
            action,
            target: target.to_owned(),
            message: self.message,
            kind: self.kind,
            specific_hint: None,
        }
    }
}

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        Self::new(EngineErrorKind::Other, error.to_string())
    }
}

struct FailureRule {
    calls: FailingCalls,
    mode: FailureMode,
}

struct Cancellation {
    call_number: usize,
    token: CancellationToken,
}

#[derive(Clone)]
struct EarlyExit {
    code: i64,
    log: String,
}

struct FakeImage {
    info: Image,
    files: Files,
}

impl FakeImage {
    fn is_called(&self, name_or_id: &str) -> bool {
        self.info.id == name_or_id || self.info.tags.iter().any(|tag| tag == name_or_id)
    }
}

struct FakeVolume {
    info: Volume,
    /// The container that it belongs to; empty for a volume of its own.
    container: String,
}

struct FakeContainer {
    info: Container,
    network: Option<NetworkAttachment>,
    log: String,
    files: Files,
    processes: JoinSet<()>,
}

impl FakeContainer {
    fn new(spec: ContainerSpec, files: Files) -> Self {
        let info = Container {
            ipv6_address: spec
                .network
                .as_ref()
                .and_then(|network| network.ipv6_address),
            id: String::new(),
            name: spec.name,
            labels: spec.labels,
            image: spec.image,
            state: "created".into(),
            started_at: None,
            exit_code: None,
            address: spec.network.as_ref().map(|attachment| attachment.address),
            ports: spec.ports,
        };
        Self {
            info,
            network: spec.network,
            log: String::new(),
            files,
            processes: JoinSet::new(),
        }
    }

    fn is_running(&self) -> bool {
        self.info.state == "running"
    }

    fn is_in_network(&self, name: &str) -> bool {
        self.network
            .as_ref()
            .is_some_and(|attachment| attachment.network == name)
    }

    fn uses_host_port(&self, port: u16) -> bool {
        self.info.ports.values().any(|used| *used == port)
    }

    /// Fails if this container needs the same host port or the same address as `other`.
    fn check_no_conflict(&self, other: &Self) -> Reply<()> {
        for &port in self.info.ports.values() {
            if other.uses_host_port(port) {
                let message = format!(
                    "driver failed: Bind for 127.0.0.1:{port} failed: port is already allocated"
                );
                return Err(Refusal::new(EngineErrorKind::PortTaken, message));
            }
        }

        if self.network.is_some() && self.network == other.network {
            return Err(Refusal::new(
                EngineErrorKind::Other,
                "Address already in use",
            ));
        }
        Ok(())
    }

    fn exit(&mut self, code: i64, log: &str) {
        self.info.state = "exited".into();
        self.info.exit_code = Some(code);
        self.log.push_str(log);
        // dropping the old set aborts its processes
        self.processes = JoinSet::new();
    }

    /// Returns a tar archive with the file at `path`, as `docker cp` does.
    /// For the contents of a folder (`DIR/.`) it returns placeholder bytes, which are no archive.
    fn pack(&self, path: &str) -> Reply<Vec<u8>> {
        if let Some(dir) = path.strip_suffix("/.") {
            let prefix = format!("{dir}/");
            if self.files.keys().any(|file| file.starts_with(&prefix)) {
                return Ok(b"what is in it".to_vec());
            }
        } else if let Some(bytes) = self.files.get(path) {
            // paths in the archive are relative to the parent folder, as with Docker
            let file_name = path.rsplit('/').next().unwrap_or(path);
            return Ok(Tar::with_single_file(file_name, 0o644, bytes)?.into_bytes()?);
        }

        let name = &self.info.name;
        let message = format!("Could not find the file {path} in container {name}");
        Err(Refusal::new(EngineErrorKind::NotFound, message))
    }
}

#[derive(Default)]
struct State {
    containers: BTreeMap<String, FakeContainer>,
    networks: BTreeMap<String, NetworkSpec>,
    volumes: BTreeMap<String, FakeVolume>,
    images: BTreeMap<String, FakeImage>,
    registry: BTreeMap<String, Files>,
    /// By the name of the container.
    early_exits: BTreeMap<String, EarlyExit>,
    /// The id of an exec is its index.
    exec_exit_codes: Vec<Arc<Mutex<Option<i64>>>>,
    calls: Vec<EngineCall>,
    failure_rules: Vec<FailureRule>,
    cancellations: Vec<Cancellation>,
    /// Calls that are executed after their caller has gone.
    delayed_calls: JoinSet<()>,
}

impl State {
    /// Records a call, cancels the tokens that wait for it, and returns its number, from 1.
    fn record_call(&mut self, call: EngineCall) -> usize {
        self.calls.push(call);
        let number = self.calls.len();

        for cancellation in &self.cancellations {
            if cancellation.call_number == number {
                cancellation.token.cancel();
            }
        }
        number
    }

    /// How this call must fail according to the first rule that matches it; `None` if it must succeed.
    fn failure_mode(&mut self, number: usize, call: &EngineCall) -> Option<FailureMode> {
        for rule in &mut self.failure_rules {
            if rule.calls.matches_and_count(number, call) {
                return Some(rule.mode);
            }
        }
        None
    }

    fn list_containers(&self, filters: &[String]) -> Vec<Container> {
        self.containers
            .values()
            .filter(|container| matches_filters(&container.info.labels, filters))
            .map(|container| container.info.clone())
            .collect()
    }

    fn container_mut(&mut self, name: &str) -> Reply<&mut FakeContainer> {
        self.containers
            .get_mut(name)
            .ok_or_else(|| Refusal::no_such("container", name))
    }

    fn running_container_mut(&mut self, name: &str) -> Reply<&mut FakeContainer> {
        let container = self.container_mut(name)?;
        if !container.is_running() {
            let message = format!("Container {name} is not running");
            return Err(Refusal::new(EngineErrorKind::Other, message));
        }
        Ok(container)
    }

    fn create_container(&mut self, spec: ContainerSpec) -> Reply<()> {
        let name = spec.name.clone();
        let Some(image) = self.find_image(&spec.image) else {
            return Err(Refusal::no_such("image", &spec.image));
        };
        let files = image.files.clone();
        if self.containers.contains_key(&name) {
            let message = format!(
                "Conflict. The container name \"/{name}\" is already in use by container \"0a1b\""
            );
            return Err(Refusal::new(EngineErrorKind::NameTaken, message));
        }
        if let Some(NetworkAttachment { network, .. }) = &spec.network
            && !self.networks.contains_key(network)
        {
            let message = format!("network {network} not found");
            return Err(Refusal::new(EngineErrorKind::NotFound, message));
        }

        for index in 0..spec.volumes.len() {
            let info = Volume {
                name: format!("{name}-{index}"),
                labels: spec.labels.clone(),
            };
            let volume = FakeVolume {
                info,
                container: name.clone(),
            };
            self.volumes.insert(volume.info.name.clone(), volume);
        }

        let mut container = FakeContainer::new(spec, files);
        container.info.id = format!("fake-container-{}", self.calls.len());
        self.containers.insert(name, container);
        Ok(())
    }

    fn start_container(&mut self, name: &str) -> Reply<()> {
        let Some(container) = self.containers.get(name) else {
            return Err(Refusal::no_such("container", name));
        };
        if container.is_running() {
            return Ok(());
        }
        for other in self.containers.values().filter(|other| other.is_running()) {
            container.check_no_conflict(other)?;
        }

        let early_exit = self.early_exits.get(name).cloned();
        let container = self.container_mut(name)?;
        container.info.state = "running".into();
        if let Some(exit) = early_exit {
            container.exit(exit.code, &exit.log);
        }
        Ok(())
    }

    /// Runs `program` in the background of a running container, as `docker exec` does, and returns the pipes to it.
    fn start_process(
        &mut self,
        name: &str,
        argv: Vec<String>,
        program: Arc<dyn FakeProgram>,
    ) -> Reply<Exec> {
        let id = self.exec_exit_codes.len().to_string();
        let container = self.running_container_mut(name)?;

        let (input_writer, input_reader) = duplex(PIPE_BUFFER_BYTES);
        let (output_writer, output_reader) = duplex(PIPE_BUFFER_BYTES);
        let process = FakeProcess {
            container: name.to_owned(),
            address: container.info.address,
            argv,
            input: input_reader,
            output: output_writer,
        };

        let exit_code = Arc::new(Mutex::new(None));
        let shared_exit_code = exit_code.clone();
        container.processes.spawn(async move {
            let code = program.run(process).await;
            *lock(&shared_exit_code) = Some(code);
        });
        self.exec_exit_codes.push(exit_code);

        let output = ReaderStream::with_capacity(output_reader, PIPE_BUFFER_BYTES).map(|bytes| {
            Ok(OutputChunk {
                pipe: Pipe::Out,
                bytes: bytes.unwrap_or_default(),
            })
        });
        Ok(Exec {
            id,
            input: Box::pin(input_writer),
            output: output.boxed(),
        })
    }

    fn exec_exit_code(&self, id: &str) -> Reply<Option<i64>> {
        let index = id.parse::<usize>().ok();
        match index.and_then(|index| self.exec_exit_codes.get(index)) {
            Some(exit_code) => Ok(*lock(exit_code)),
            None => Err(Refusal::no_such("exec", id)),
        }
    }

    fn list_networks(&self, filters: &[String]) -> Vec<Network> {
        self.networks
            .values()
            .filter(|spec| matches_filters(&spec.labels, filters))
            .map(|spec| Network {
                id: spec.name.clone(),
                name: spec.name.clone(),
                labels: spec.labels.clone(),
                subnet: Some(spec.subnet.to_string()),
            })
            .collect()
    }

    fn create_network(&mut self, spec: NetworkSpec) -> Reply<()> {
        if self.networks.contains_key(&spec.name) {
            let message = format!("network with name {} already exists", spec.name);
            return Err(Refusal::new(EngineErrorKind::NameTaken, message));
        }
        if self
            .networks
            .values()
            .any(|other| other.subnet == spec.subnet)
        {
            let message = "Pool overlaps with other one on this address space";
            return Err(Refusal::new(EngineErrorKind::SubnetTaken, message));
        }

        self.networks.insert(spec.name.clone(), spec);
        Ok(())
    }

    fn remove_network(&mut self, name: &str) -> Reply<()> {
        if self
            .containers
            .values()
            .any(|container| container.is_in_network(name))
        {
            let message =
                format!("error while removing network: network {name} has active endpoints");
            return Err(Refusal::new(EngineErrorKind::Other, message));
        }

        self.networks.remove(name);
        Ok(())
    }

    fn get_or_create_volume(&mut self, name: &str, labels: Labels) -> Volume {
        let new_volume = FakeVolume {
            info: Volume {
                name: name.to_owned(),
                labels,
            },
            container: String::new(),
        };
        let volume = self.volumes.entry(name.to_owned()).or_insert(new_volume);
        volume.info.clone()
    }

    fn list_volumes(&self, filters: &[String]) -> Vec<Volume> {
        self.volumes
            .values()
            .filter(|volume| matches_filters(&volume.info.labels, filters))
            .map(|volume| volume.info.clone())
            .collect()
    }

    fn remove_volume(&mut self, name: &str) -> Reply<()> {
        if let Some(volume) = self.volumes.get(name)
            && self.containers.contains_key(&volume.container)
        {
            let message = format!("remove {name}: volume is in use");
            return Err(Refusal::new(EngineErrorKind::Other, message));
        }

        self.volumes.remove(name);
        Ok(())
    }

    fn list_images(&self, filters: &[String]) -> Vec<Image> {
        self.images
            .values()
            .filter(|image| matches_filters(&image.info.labels, filters))
            .map(|image| image.info.clone())
            .collect()
    }

    fn add_image(&mut self, name: &str, labels: Labels, files: Files) {
        let info = Image {
            id: format!("sha256:{}", self.images.len()),
            tags: vec![name.to_owned()],
            arch: labels.get("arch").cloned().unwrap_or_default(),
            labels,
            created: 0,
        };
        self.images
            .insert(name.to_owned(), FakeImage { info, files });
    }

    fn find_image(&self, name_or_id: &str) -> Option<&FakeImage> {
        self.images
            .values()
            .find(|image| image.is_called(name_or_id))
    }

    fn tag_image(&mut self, name_or_id: &str, new_name: String) -> Reply<()> {
        let Some(image) = self
            .images
            .values_mut()
            .find(|image| image.is_called(name_or_id))
        else {
            return Err(Refusal::no_such("image", name_or_id));
        };
        if !image.is_called(&new_name) {
            image.info.tags.push(new_name);
            image.info.tags.sort();
        }
        Ok(())
    }

    /// Removes a name, and the image with its last one.
    fn remove_image(&mut self, name: &str) {
        self.images.retain(|_first_name, image| {
            image.info.tags.retain(|tag| tag != name);
            !image.info.tags.is_empty()
        });
    }

    fn pull_image(&mut self, name: &str) -> Reply<()> {
        let Some(files) = self.registry.get(name).cloned() else {
            let message = format!("manifest for {name} not found");
            return Err(Refusal::new(EngineErrorKind::NotFound, message));
        };

        self.add_image(name, Labels::new(), files);
        Ok(())
    }
}

/// Whether the labels match all of Docker's label filters. A filter is `key` or `key=value`.
fn matches_filters(labels: &Labels, filters: &[String]) -> bool {
    filters.iter().all(|filter| match filter.split_once('=') {
        Some((key, expected)) => labels.get(key).is_some_and(|value| value == expected),
        None => labels.contains_key(filter),
    })
}
