//! An engine in memory, for tests: each call is recorded, then executed by the rules of a real engine (Docker, `moby/daemon`), refused, or
//! never answered.
//!
//! Like a real engine, it knows nothing of what runs in containers: the test provides processes as a [`Program`].

use std::collections::BTreeMap;
use std::future::pending;
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::StreamExt;
use tokio::io::{AsyncWriteExt, DuplexStream, duplex};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::io::ReaderStream;
use tokio_util::sync::CancellationToken;

use joinder::engine::api::{
    Container, ContainerSpec, Engine, Exec, Fault, Host, Image, Network, NetworkSpec, Pipe,
    Pulling, Result, Runtime, RuntimeError, Volume, last_lines,
};
use joinder::engine::archive::{Tar, files};
use joinder::engine::label::Labels;
use joinder::sys::lock;

/// The duration of a call. Not zero, so that parallel calls overlap.
const LATENCY: Duration = Duration::from_millis(1);
/// Maximum number of bytes that a process can write before they are read.
const PIPE: usize = 64 * 1024;

/// The result of a call. The engine adds the action and its object.
type Answer<T> = Result<T, (Fault, String)>;
/// Files by path.
type Files = BTreeMap<String, Vec<u8>>;

/// A call to the engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The action, as in error messages: `create container`.
    pub op: &'static str,
    /// The object; empty for lists.
    pub target: String,
}

/// The calls that fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum When {
    /// The call with this number, from 1.
    Nth(usize),
    /// The call with this number and all later ones, as if the engine had stopped.
    From(usize),
    /// The next `times` calls of this kind on this target.
    Next {
        /// [`Call::op`].
        op: &'static str,
        /// [`Call::target`].
        target: String,
        /// How many; `usize::MAX` for all.
        times: usize,
    },
}

/// How a call fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// It is not executed, and an error is returned.
    Refuse(Fault),
    /// It is not executed, and there is no answer.
    Hang,
    /// It is executed after this time, even if the caller has gone, and there is no answer.
    Late(Duration),
}

impl When {
    /// Whether the `nth` call fails.
    fn meets(&mut self, nth: usize, call: &Call) -> bool {
        match self {
            Self::Nth(n) => *n == nth,
            Self::From(n) => *n <= nth,
            Self::Next { op, target, times } => {
                let met = *times > 0 && *op == call.op && *target == call.target;
                *times -= usize::from(met);
                met
            }
        }
    }
}

/// A process started by `exec`.
pub struct Process {
    /// Name of its container.
    pub container: String,
    /// Its address, if it is in a network.
    pub address: Option<Ipv4Addr>,
    /// Program and arguments.
    pub argv: Vec<String>,
    /// Its standard input; ends when the caller drops or closes its side.
    pub input: DuplexStream,
    /// Its standard output.
    pub output: DuplexStream,
}

/// Implements all processes of all containers.
#[async_trait]
pub trait Program: Send + Sync {
    /// Runs one process and returns its exit code. Dropped if the container ends first.
    async fn run(&self, process: Process) -> i64;
}

/// Programs that exit immediately with success.
#[async_trait]
impl Program for () {
    async fn run(&self, _process: Process) -> i64 {
        0
    }
}

/// Programs that print this text, and exit with success.
pub struct Prints(pub &'static str);

#[async_trait]
impl Program for Prints {
    async fn run(&self, mut process: Process) -> i64 {
        i64::from(process.output.write_all(self.0.as_bytes()).await.is_err())
    }
}

/// An engine in memory. Clones share the same state.
///
/// A call that hangs only returns an error if a [`joinder::engine::timeouts::Deadline`] is used. Meant for tokio's paused time.
#[derive(Clone)]
pub struct FakeEngine {
    program: Arc<dyn Program>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    containers: BTreeMap<String, Made>,
    networks: BTreeMap<String, NetworkSpec>,
    /// Each with the container that it belongs to.
    volumes: BTreeMap<String, (Volume, String)>,
    images: BTreeMap<String, (Image, Files)>,
    registry: BTreeMap<String, Files>,
    doomed: BTreeMap<String, (i64, String)>,
    execs: Vec<Arc<Mutex<Option<i64>>>>,
    calls: Vec<Call>,
    rules: Vec<(When, Way)>,
    bells: Vec<(usize, CancellationToken)>,
    /// Calls that are executed after their caller has gone.
    late: JoinSet<()>,
}

struct Made {
    shown: Container,
    network: Option<(String, Ipv4Addr)>,
    log: String,
    files: Files,
    processes: JoinSet<()>,
}

impl FakeEngine {
    /// An empty engine whose containers run `program`.
    pub fn new(program: Arc<dyn Program>) -> Self {
        Self {
            program,
            state: Arc::default(),
        }
    }

    /// Adds an image; its containers start with these files.
    pub fn add_image(
        &self,
        name: &str,
        labels: Labels,
        files: impl IntoIterator<Item = (String, Vec<u8>)>,
    ) {
        self.lock()
            .add_image(name, labels, files.into_iter().collect());
    }

    /// Adds an image without labels to the registry.
    pub fn publish(&self, name: &str, files: impl IntoIterator<Item = (String, Vec<u8>)>) {
        self.lock()
            .registry
            .insert(name.to_owned(), files.into_iter().collect());
    }

    /// Makes some calls fail. If several rules match, the first one applies.
    pub fn disturb(&self, when: When, way: Way) {
        self.lock().rules.push((when, way));
    }

    /// Cancels `token` when the call with this number, from 1, arrives.
    pub fn ring(&self, nth: usize, token: CancellationToken) {
        self.lock().bells.push((nth, token));
    }

    /// Makes a container of this name exit immediately when it is started, with this exit code and output.
    pub fn doom(&self, name: &str, code: i64, log: &str) {
        self.lock()
            .doomed
            .insert(name.to_owned(), (code, log.to_owned()));
    }

    /// Ends a container now.
    pub fn die(&self, name: &str, code: i64, log: &str) {
        if let Some(made) = self.lock().containers.get_mut(name) {
            made.end(code, log);
        }
    }

    /// The calls so far.
    pub fn calls(&self) -> Vec<Call> {
        self.lock().calls.clone()
    }

    /// A file in a container.
    pub fn file(&self, container: &str, path: &str) -> Option<Vec<u8>> {
        self.lock()
            .containers
            .get(container)?
            .files
            .get(path)
            .cloned()
    }

    /// Everything with these labels: `container x`, `network y`, `volume z`. Not recorded as a call.
    pub fn holds(&self, labels: &[String]) -> Vec<String> {
        let state = &self.lock();
        let containers = state
            .containers(labels)
            .into_iter()
            .map(|c| format!("container {}", c.name));
        let networks = state
            .networks(labels)
            .into_iter()
            .map(|n| format!("network {}", n.name));
        let volumes = state
            .volumes(labels)
            .into_iter()
            .map(|v| format!("volume {}", v.name));
        containers.chain(networks).chain(volumes).collect()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Makes a call. It is executed immediately: dropping the future does not undo it.
    async fn call<T: Send>(
        &self,
        op: &'static str,
        target: &str,
        act: impl FnOnce(&mut State, &str) -> Answer<T> + Send + 'static,
    ) -> Result<T> {
        let answer = {
            let state = &mut *self.lock();
            let call = Call {
                op,
                target: target.to_owned(),
            };
            state.calls.push(call.clone());
            let nth = state.calls.len();
            state
                .bells
                .iter()
                .filter(|(at, _)| *at == nth)
                .for_each(|(_, token)| token.cancel());
            let way = state
                .rules
                .iter_mut()
                .find_map(|(when, way)| when.meets(nth, &call).then_some(*way));
            match way {
                None => Some(act(state, target)),
                Some(Way::Refuse(fault)) => Some(Err((
                    fault,
                    "the engine was told to refuse this".to_owned(),
                ))),
                Some(Way::Hang) => None,
                Some(Way::Late(after)) => {
                    let engine = Arc::downgrade(&self.state);
                    state.late.spawn(async move {
                        sleep(after).await;
                        if let Some(engine) = engine.upgrade() {
                            let _ = act(&mut lock(&engine), &call.target);
                        }
                    });
                    None
                }
            }
        };
        match answer {
            Some(answer) => {
                sleep(LATENCY).await;
                answer.map_err(|(fault, said)| RuntimeError {
                    op,
                    target: target.to_owned(),
                    said,
                    fault,
                })
            }
            None => pending().await,
        }
    }
}

#[async_trait]
impl Runtime for FakeEngine {
    async fn engine(&self) -> Result<Engine> {
        let about = Engine {
            name: "Fake 1.0".into(),
            api: "1.41".into(),
            cgroup_version: "1".into(),
            arch: "amd64".into(),
            host: Host::default(),
        };
        self.call("reach", "the container engine", move |_, _| Ok(about))
            .await
    }

    async fn containers(&self, labels: &[String]) -> Result<Vec<Container>> {
        let labels = labels.to_vec();
        self.call("list containers", "", move |state, _| {
            Ok(state.containers(&labels))
        })
        .await
    }
    async fn container(&self, name: &str) -> Result<Container> {
        self.call("inspect container", name, |state, name| {
            Ok(state.made(name)?.shown.clone())
        })
        .await
    }
    async fn create(&self, spec: &ContainerSpec) -> Result<()> {
        let owned = spec.clone();
        self.call("create container", &spec.name, |state, _| {
            state.create(owned)
        })
        .await
    }
    async fn start(&self, name: &str) -> Result<()> {
        self.call("start container", name, State::start).await
    }
    async fn signal(&self, name: &str, signal: &str) -> Result<()> {
        let kills = signal == "SIGKILL";
        self.call("signal container", name, move |state, name| {
            let made = state.running(name)?;
            if kills {
                made.end(137, "");
            }
            Ok(())
        })
        .await
    }
    async fn stop(&self, name: &str, _grace: Duration) -> Result<()> {
        self.call("stop container", name, |state, name| {
            let made = state.made(name)?;
            if made.runs() {
                made.end(0, "");
            }
            Ok(())
        })
        .await
    }
    /// Only the state changes: the processes keep running, but no test uses them while the container is frozen.
    async fn pause(&self, name: &str) -> Result<()> {
        self.call("pause container", name, |state, name| {
            state.running(name)?.shown.state = "paused".into();
            Ok(())
        })
        .await
    }
    async fn resume(&self, name: &str) -> Result<()> {
        self.call("resume container", name, |state, name| {
            let made = state.made(name)?;
            if made.shown.state == "paused" {
                made.shown.state = "running".into();
            }
            Ok(())
        })
        .await
    }
    async fn remove(&self, name: &str) -> Result<()> {
        self.call("remove container", name, |state, name| {
            state.containers.remove(name);
            state.volumes.retain(|_, (_, of)| of != name);
            Ok(())
        })
        .await
    }
    async fn logs(&self, name: &str, lines: usize) -> Result<String> {
        self.call("read log", name, move |state, name| {
            Ok(last_lines(&state.made(name)?.log, lines))
        })
        .await
    }

    async fn put(&self, name: &str, tar: Tar) -> Result<()> {
        self.call("write files", name, |state, name| {
            let made = state.made(name)?;
            made.files.extend(
                tar.read()
                    .and_then(|tar| files(&tar))
                    .map_err(|e| (Fault::Other, e.to_string()))?,
            );
            Ok(())
        })
        .await
    }
    async fn get(&self, name: &str, path: &str, to: &mut (dyn Write + Send)) -> Result<()> {
        let path = path.to_owned();
        let tar = self
            .call("read files", name, move |state, name| {
                state.get(name, &path)
            })
            .await?;
        let failed = |e: io::Error| RuntimeError {
            op: "read files",
            target: name.to_owned(),
            said: e.to_string(),
            fault: Fault::Other,
        };
        to.write_all(&tar).map_err(failed)
    }
    async fn exec(&self, name: &str, argv: &[String]) -> Result<Exec> {
        let (argv, program) = (argv.to_vec(), self.program.clone());
        self.call("exec", name, |state, name| state.exec(name, argv, program))
            .await
    }
    async fn exec_code(&self, id: &str) -> Result<Option<i64>> {
        self.call("inspect exec", id, |state, id| {
            let code = id.parse::<usize>().ok().and_then(|at| state.execs.get(at));
            Ok(*lock(code.ok_or_else(|| no_such("exec", id))?))
        })
        .await
    }

    async fn networks(&self, labels: &[String]) -> Result<Vec<Network>> {
        let labels = labels.to_vec();
        self.call("list networks", "", move |state, _| {
            Ok(state.networks(&labels))
        })
        .await
    }
    async fn create_network(&self, spec: &NetworkSpec) -> Result<()> {
        let owned = spec.clone();
        self.call("create network", &spec.name, move |state, name| {
            if state.networks.contains_key(name) {
                return Err((
                    Fault::NameTaken,
                    format!("network with name {name} already exists"),
                ));
            }
            if state.networks.values().any(|n| n.subnet == owned.subnet) {
                return Err((
                    Fault::SubnetTaken,
                    "Pool overlaps with other one on this address space".into(),
                ));
            }
            state.networks.insert(name.to_owned(), owned);
            Ok(())
        })
        .await
    }
    async fn remove_network(&self, name: &str) -> Result<()> {
        self.call("remove network", name, |state, name| {
            let uses = |c: &Made| {
                c.network
                    .as_ref()
                    .is_some_and(|(network, _)| network == name)
            };
            if state.containers.values().any(uses) {
                return Err((
                    Fault::Other,
                    format!("error while removing network: network {name} has active endpoints"),
                ));
            }
            state.networks.remove(name);
            Ok(())
        })
        .await
    }
    async fn volumes(&self, labels: &[String]) -> Result<Vec<Volume>> {
        let labels = labels.to_vec();
        self.call("list volumes", "", move |state, _| {
            Ok(state.volumes(&labels))
        })
        .await
    }
    async fn remove_volume(&self, name: &str) -> Result<()> {
        self.call("remove volume", name, |state, name| {
            if state
                .volumes
                .get(name)
                .is_some_and(|(_, of)| state.containers.contains_key(of))
            {
                return Err((Fault::Other, format!("remove {name}: volume is in use")));
            }
            state.volumes.remove(name);
            Ok(())
        })
        .await
    }

    async fn images(&self, labels: &[String]) -> Result<Vec<Image>> {
        let labels = labels.to_vec();
        self.call("list images", "", move |state, _| {
            Ok(state
                .images
                .values()
                .map(|(image, _)| image)
                .filter(|i| carries(&i.labels, &labels))
                .cloned()
                .collect())
        })
        .await
    }
    async fn image(&self, name: &str) -> Result<Option<Image>> {
        self.call("inspect image", name, |state, name| {
            Ok(state.images.get(name).map(|(image, _)| image.clone()))
        })
        .await
    }
    async fn load(&self, archive: &Path) -> Result<()> {
        let name = archive.file_stem().unwrap_or_default().to_string_lossy();
        self.call("load image", &name, |state, name| {
            state.add_image(name, Labels::new(), Files::new());
            Ok(())
        })
        .await
    }
    async fn build(&self, name: &str, _context: Tar) -> Result<String> {
        self.call("build image", name, |state, name| {
            state.add_image(name, Labels::new(), Files::new());
            Ok(String::new())
        })
        .await
    }
    async fn pull(&self, name: &str, _progress: &mut (dyn FnMut(Pulling) + Send)) -> Result<()> {
        self.call("pull image", name, |state, name| {
            let files = state
                .registry
                .get(name)
                .ok_or_else(|| (Fault::NotFound, format!("manifest for {name} not found")))?;
            state.add_image(name, Labels::new(), files.clone());
            Ok(())
        })
        .await
    }
    async fn remove_image(&self, name: &str) -> Result<()> {
        self.call("remove image", name, |state, name| {
            state.images.remove(name);
            Ok(())
        })
        .await
    }
}

impl Made {
    fn runs(&self) -> bool {
        self.shown.state == "running"
    }

    fn end(&mut self, code: i64, log: &str) {
        (self.shown.state, self.shown.exit_code) = ("exited".into(), Some(code));
        self.log.push_str(log);
        self.processes = JoinSet::new();
    }
}

impl State {
    fn containers(&self, labels: &[String]) -> Vec<Container> {
        self.containers
            .values()
            .map(|made| &made.shown)
            .filter(|c| carries(&c.labels, labels))
            .cloned()
            .collect()
    }

    fn networks(&self, labels: &[String]) -> Vec<Network> {
        let shown = |n: &NetworkSpec| Network {
            name: n.name.clone(),
            labels: n.labels.clone(),
            subnet: Some(n.subnet.to_string()),
        };
        self.networks
            .values()
            .filter(|n| carries(&n.labels, labels))
            .map(shown)
            .collect()
    }

    fn volumes(&self, labels: &[String]) -> Vec<Volume> {
        self.volumes
            .values()
            .map(|(volume, _)| volume)
            .filter(|v| carries(&v.labels, labels))
            .cloned()
            .collect()
    }

    fn create(&mut self, spec: ContainerSpec) -> Answer<()> {
        let Some((_, files)) = self.images.get(&spec.image) else {
            return Err(no_such("image", &spec.image));
        };
        if self.containers.contains_key(&spec.name) {
            let said = format!(
                "Conflict. The container name \"/{}\" is already in use by container \"0a1b\"",
                spec.name
            );
            return Err((Fault::NameTaken, said));
        }
        if let Some((network, _)) = spec
            .network
            .as_ref()
            .filter(|(name, _)| !self.networks.contains_key(name))
        {
            return Err((Fault::NotFound, format!("network {network} not found")));
        }
        for (at, _) in spec.volumes.iter().enumerate() {
            let volume = Volume {
                name: format!("{}-{at}", spec.name),
                labels: spec.labels.clone(),
            };
            self.volumes
                .insert(volume.name.clone(), (volume, spec.name.clone()));
        }
        let shown = Container {
            id: String::new(),
            name: spec.name.clone(),
            labels: spec.labels,
            image: spec.image,
            state: "created".into(),
            exit_code: None,
            address: spec.network.as_ref().map(|(_, address)| *address),
            ports: spec.ports,
        };
        let made = Made {
            shown,
            network: spec.network,
            log: String::new(),
            files: files.clone(),
            processes: JoinSet::new(),
        };
        self.containers.insert(spec.name, made);
        Ok(())
    }

    fn start(&mut self, name: &str) -> Answer<()> {
        let made = self
            .containers
            .get(name)
            .ok_or_else(|| no_such("container", name))?;
        if made.runs() {
            return Ok(());
        }
        for other in self.containers.values().filter(|c| c.runs()) {
            if let Some(port) = made
                .shown
                .ports
                .values()
                .find(|p| other.shown.ports.values().any(|o| o == *p))
            {
                let said = format!(
                    "driver failed: Bind for 127.0.0.1:{port} failed: port is already allocated"
                );
                return Err((Fault::PortTaken, said));
            }
            if made.network.is_some() && made.network == other.network {
                return Err((Fault::Other, "Address already in use".into()));
            }
        }
        let doom = self.doomed.get(name).cloned();
        let made = self.made(name)?;
        made.shown.state = "running".into();
        if let Some((code, log)) = doom {
            made.end(code, &log);
        }
        Ok(())
    }

    fn get(&mut self, name: &str, path: &str) -> Answer<Vec<u8>> {
        let files = &self.made(name)?.files;
        let missing = || {
            (
                Fault::NotFound,
                format!("Could not find the file {path} in container {name}"),
            )
        };
        if let Some(dir) = path.strip_suffix("/.") {
            let there = files
                .keys()
                .any(|file| file.starts_with(&format!("{dir}/")));
            return if there {
                Ok(Vec::from(*b"what is in it"))
            } else {
                Err(missing())
            };
        }
        let bytes = files.get(path).ok_or_else(missing)?;
        // paths in the archive are relative to the parent folder, as with Docker
        let packed =
            Tar::of_file(path.rsplit('/').next().unwrap_or(path), 0o644, bytes).and_then(Tar::read);
        packed.map_err(|e| (Fault::Other, e.to_string()))
    }

    fn exec(&mut self, name: &str, argv: Vec<String>, program: Arc<dyn Program>) -> Answer<Exec> {
        let id = self.execs.len().to_string();
        let made = self.running(name)?;
        let (input, theirs_in) = duplex(PIPE);
        let (theirs_out, output) = duplex(PIPE);
        let process = Process {
            container: name.to_owned(),
            address: made.shown.address,
            argv,
            input: theirs_in,
            output: theirs_out,
        };
        let code = Arc::new(Mutex::new(None));
        let ended = code.clone();
        made.processes.spawn(async move {
            let code = program.run(process).await;
            *lock(&ended) = Some(code);
        });
        self.execs.push(code);
        let output = ReaderStream::with_capacity(output, PIPE)
            .map(|piece| Ok((Pipe::Out, piece.unwrap_or_default())));
        Ok(Exec {
            id,
            input: Box::pin(input),
            output: output.boxed(),
        })
    }

    fn add_image(&mut self, name: &str, labels: Labels, files: Files) {
        let id = format!("sha256:{}", self.images.len());
        let arch = labels.get("arch").cloned().unwrap_or_default();
        let image = Image {
            id,
            tags: vec![name.to_owned()],
            labels,
            created: 0,
            arch,
        };
        self.images.insert(name.to_owned(), (image, files));
    }

    fn made(&mut self, name: &str) -> Answer<&mut Made> {
        self.containers
            .get_mut(name)
            .ok_or_else(|| no_such("container", name))
    }

    fn running(&mut self, name: &str) -> Answer<&mut Made> {
        let made = self.made(name)?;
        if made.runs() {
            Ok(made)
        } else {
            Err((Fault::Other, format!("Container {name} is not running")))
        }
    }
}

/// Whether `labels` contain all of `wanted`, each `key` or `key=value`.
fn carries(labels: &Labels, wanted: &[String]) -> bool {
    wanted.iter().all(|wanted| match wanted.split_once('=') {
        Some((key, value)) => labels.get(key).is_some_and(|v| v == value),
        None => labels.contains_key(wanted),
    })
}

fn no_such(what: &str, name: &str) -> (Fault, String) {
    (Fault::NotFound, format!("No such {what}: {name}"))
}
