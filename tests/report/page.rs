//! The report page in headless Chromium. Where `chromium` is not installed each test says that it did not run; in CI it fails.
//! Pages and screenshots are left in `_artifacts/report_page/`.

#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a test looks at the program from outside, by the wall clock"
)]

use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::TempDir;

use crate::measurements::with_measurements;

/// A browser that takes longer hangs.
const BROWSER_TIMEOUT: Duration = Duration::from_mins(1);
/// On a busy machine, headless Chromium sometimes never ends. A page that hangs it does so each time.
const BROWSER_ATTEMPTS: usize = 3;

/// Text that would run scripts, add elements or command a terminal if the page did not escape it.
const HOSTILE: &str = "</title></style></script><script>document.title='owned'</script><img src=x onerror=\"document.title='owned'\">\
     ' onmouseover='x' \" autofocus onfocus=\"x\" {{ 7 * 7 }} {% raw %} &lt;b&gt; \u{1b}[2J\u{0}\u{202e}";

/// The path of Chromium. If it cannot be used, this says that the test is skipped and returns `None`, or panics in CI.
fn chromium() -> Option<PathBuf> {
    static CHROMIUM: LazyLock<Result<PathBuf, &str>> = LazyLock::new(find_chromium);

    if let Err(why) = *CHROMIUM {
        assert!(!joinder_system::env::in_ci(), "did NOT run: {why}");
        say_that_test_did_not_run(why);
    }
    CHROMIUM.clone().ok()
}

fn say_that_test_did_not_run(why: &str) {
    // `eprintln!` would not do: the test harness hides what passing tests print.
    let line = format!(
        "{}: did NOT run: {why}\n",
        std::thread::current().name().unwrap_or("a test")
    );
    let _ = std::io::stderr().write_all(line.as_bytes());
}

fn find_chromium() -> Result<PathBuf, &'static str> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let chromium = std::env::split_paths(&path)
        .map(|dir| dir.join("chromium"))
        .find(|program| program.is_file())
        .ok_or("there is no chromium in PATH (Debian: apt-get install --no-install-recommends chromium)")?;

    if !can_read_pages(&chromium) {
        return Err(
            "chromium cannot read this checkout; a snap only reads below the home directory",
        );
    }
    Ok(chromium)
}

fn can_read_pages(chromium: &Path) -> bool {
    const TEXT: &str = "this page is readable";
    let dir = create_browser_dir();
    let page = dir.path().join("page.html");
    std::fs::write(&page, TEXT).expect("written");

    let (dom, _) = run_browser(
        chromium_command(chromium, dir.path(), "light")
            .arg("--dump-dom")
            .arg(format!("file://{}", page.display())),
    );
    dom.contains(TEXT)
}

/// Not below `/tmp`: Ubuntu's Chromium is a snap, which has a `/tmp` of its own.
fn create_browser_dir() -> TempDir {
    std::fs::create_dir_all(screenshots_dir()).expect("made");
    TempDir::with_prefix_in("browser-", screenshots_dir()).expect("a folder")
}

fn recorded_events(name: &str) -> Vec<Value> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/data")
        .join(name)
        .join("events.jsonl");
    let text = std::fs::read_to_string(&path)
        .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    text.lines()
        .map(|line| serde_json::from_str(line).expect("an event"))
        .collect()
}

fn screenshots_dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("_artifacts/report_page")
}

/// Writes these events into a new folder, runs `joinder report` on it, and returns the path of the page.
fn write_report(name: &str, events: &[Value]) -> PathBuf {
    let dir = screenshots_dir().join(name);
    let _ = std::fs::remove_dir_all(&dir);
    std::fs::create_dir_all(&dir).expect("made");
    let lines: Vec<String> = events.iter().map(|event| format!("{event}\n")).collect();
    std::fs::write(dir.join("events.jsonl"), lines.concat()).expect("written");
    let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
        .arg("report")
        .arg(&dir)
        .output()
        .expect("joinder starts");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let page = PathBuf::from(String::from_utf8_lossy(&output.stdout).trim());
    assert!(page.is_file(), "{}", page.display());
    page
}

struct LoadedPage {
    dom: String,
    /// The messages in the browser's console.
    console: Vec<String>,
    /// What the page has tried to load.
    requested_urls: Vec<String>,
}

/// A headless Chromium that cannot reach any host, with the color scheme `light` or `dark`.
fn chromium_command(chromium: &Path, profile: &Path, color_scheme: &str) -> Command {
    let blink_color_scheme = match color_scheme {
        "dark" => 0,
        _ => 1,
    };

    let mut command = Command::new(chromium);
    command
        .args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--hide-scrollbars",
            "--disable-background-networking",
            "--host-resolver-rules=MAP * ~NOTFOUND",
            "--disable-component-update",
            "--disable-sync",
            "--no-first-run",
            "--enable-logging=stderr",
            "--v=0",
        ])
        .arg(format!(
            "--blink-settings=preferredColorScheme={blink_color_scheme}"
        ))
        .arg(format!("--user-data-dir={}", profile.display()));
    command
}

/// The URLs in Chromium's network log that a page has requested. The browser's own requests have no origin.
fn urls_requested_by_page(net_log: &Path) -> Vec<String> {
    let bytes = std::fs::read(net_log).expect("a log of requests");
    let log: Value = serde_json::from_slice(&bytes).expect("a complete log");

    let mut urls = Vec::new();
    for event in log["events"].as_array().expect("events") {
        let request = &event["params"];
        if let Some(initiator) = request["initiator"].as_str()
            && initiator != "not an origin"
            && let Some(url) = request["url"].as_str()
        {
            urls.push(url.to_owned());
        }
    }
    urls
}

/// Loads a page twice: once for a screenshot `SCHEME.png` next to it, and once for its DOM, console and requests.
fn open(chromium: &Path, page: &Path, fragment: &str, color_scheme: &str) -> LoadedPage {
    let profile = create_browser_dir();
    let url = format!("file://{}{fragment}", page.display());

    let screenshot = page.with_file_name(format!("{color_scheme}.png"));
    run_browser(
        chromium_command(chromium, profile.path(), color_scheme)
            .arg("--window-size=1400,1900")
            .arg(format!("--screenshot={}", screenshot.display()))
            .arg(&url),
    );

    let net_log = profile.path().join("net.json");
    let (dom, stderr) = run_browser(
        chromium_command(chromium, profile.path(), color_scheme)
            .arg("--dump-dom")
            .arg(format!("--log-net-log={}", net_log.display()))
            .arg(&url),
    );

    let console_lines = stderr.lines().filter(|line| line.contains("CONSOLE"));
    LoadedPage {
        dom,
        console: console_lines.map(str::to_owned).collect(),
        requested_urls: urls_requested_by_page(&net_log),
    }
}

/// Runs Chromium, and returns its standard output and standard error.
fn run_browser(command: &mut Command) -> (String, String) {
    let dir = create_browser_dir();
    let stdout_path = dir.path().join("out");
    let stderr_path = dir.path().join("err");

    for _ in 0..BROWSER_ATTEMPTS {
        let browser = command
            .process_group(0)
            .stdin(Stdio::null())
            .stdout(std::fs::File::create(&stdout_path).expect("made"))
            .stderr(std::fs::File::create(&stderr_path).expect("made"))
            .spawn()
            .expect("chromium starts");
        if wait_or_kill(browser) {
            return (read_lossy(&stdout_path), read_lossy(&stderr_path));
        }
    }
    panic!("{command:?} hangs:\n{}", read_lossy(&stderr_path));
}

/// Returns whether the browser has ended by itself.
fn wait_or_kill(mut browser: Child) -> bool {
    let deadline = Instant::now() + BROWSER_TIMEOUT;
    while browser.try_wait().expect("queried").is_none() {
        if Instant::now() > deadline {
            let _ = killpg(Pid::from_raw(browser.id().cast_signed()), Signal::SIGKILL);
            let _ = browser.wait();
            return false;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    true
}

fn read_lossy(path: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(path).expect("read")).into_owned()
}

/// How often each tag name opens an element in this HTML.
fn count_elements(dom: &str) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for rest in dom.split('<').skip(1) {
        let name: String = rest
            .chars()
            .take_while(|c| c.is_ascii_alphanumeric() || *c == '!')
            .collect();
        if !name.is_empty() {
            *counts.entry(name).or_default() += 1;
        }
    }
    counts
}

/// Asserts that a page shows a timeline, logs nothing, loads nothing, and has no element that could run or fetch anything.
fn assert_quiet_and_inert(loaded: &LoadedPage, page: &Path) {
    assert_eq!(loaded.console, Vec::<String>::new(), "the console is quiet");
    assert_eq!(
        loaded.requested_urls,
        Vec::<String>::new(),
        "nothing is asked for"
    );
    let counts = count_elements(&loaded.dom);
    for name in [
        "script",
        "img",
        "iframe",
        "object",
        "embed",
        "link",
        "form",
        "image",
        "foreignObject",
    ] {
        assert_eq!(counts.get(name), None, "<{name}> in {}", page.display());
    }
    assert!(counts["rect"] > 20, "a timeline is drawn");
}

#[test]
fn requests_and_console_messages_of_a_page_would_be_detected() {
    let Some(chromium) = chromium() else { return };
    let dir = screenshots_dir().join("loud");
    std::fs::create_dir_all(&dir).expect("made");
    let page = dir.join("page.html");
    std::fs::write(
        &page,
        "<img src='http://nowhere.invalid/x.png'><script>console.log('hello')</script>",
    )
    .expect("written");

    let loaded = open(&chromium, &page, "", "light");

    assert!(
        loaded
            .requested_urls
            .iter()
            .any(|url| url == "http://nowhere.invalid/x.png"),
        "{:?}",
        loaded.requested_urls
    );
    assert!(
        loaded.console.iter().any(|line| line.contains("hello")),
        "{:?}",
        loaded.console
    );
}

#[test]
fn pages_of_real_runs_are_quiet_in_light_and_dark() {
    let Some(chromium) = chromium() else { return };
    let joined = write_report("joined", &with_measurements(recorded_events("joined")));
    let failed = write_report("failed", &recorded_events("failed"));

    for (page, words) in [
        (&joined, "5 of 5 expectations passed."),
        (&failed, "join: kubeadm join on control-plane-3 was killed"),
    ] {
        for scheme in ["light", "dark"] {
            let loaded = open(&chromium, page, "", scheme);

            assert_quiet_and_inert(&loaded, page);
            assert!(loaded.dom.contains(words), "{words}");
            let picture = std::fs::metadata(page.with_file_name(format!("{scheme}.png")))
                .expect("a screenshot")
                .len();
            assert!(picture > 20_000, "{scheme}: {picture} bytes");
        }
    }
}

/// Appends `suffix` to each text in an event that comes from a workflow, a node or another program.
fn append_to_foreign_texts(value: &mut Value, suffix: &str) {
    const NAMES: [&str; 15] = [
        "case",
        "summary",
        "file",
        "name",
        "text",
        "line",
        "phase",
        "error",
        "saw",
        "wanted",
        "reason",
        "client",
        "component",
        "engine",
        "repeat",
    ];
    match value {
        Value::Object(map) => {
            for (key, inner) in map.iter_mut() {
                if let Value::String(text) = inner
                    && NAMES.contains(&key.as_str())
                {
                    text.push_str(suffix);
                } else {
                    append_to_foreign_texts(inner, suffix);
                }
            }
        }
        Value::Array(all) => all
            .iter_mut()
            .for_each(|inner| append_to_foreign_texts(inner, suffix)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// The page of a failed run in which each foreign text ends with `suffix`.
fn write_report_with_suffix(name: &str, suffix: &str) -> PathBuf {
    let mut events = with_measurements(recorded_events("failed"));
    for event in &mut events {
        append_to_foreign_texts(event, suffix);
    }
    write_report(name, &events)
}

#[test]
fn hostile_text_stays_text() {
    let Some(chromium) = chromium() else { return };
    let hostile_page = write_report_with_suffix("hostile", HOSTILE);
    // It has the same words, so that it fills as many lines of the account.
    let harmless_text = HOSTILE.replace(|c: char| c != ' ' && !c.is_ascii_alphanumeric(), "_");
    let harmless_page = write_report_with_suffix("harmless", &harmless_text);

    let hostile = open(&chromium, &hostile_page, "", "light");
    let harmless = open(&chromium, &harmless_page, "", "light");

    assert_quiet_and_inert(&hostile, &hostile_page);
    assert!(
        hostile.dom.contains("&lt;img src=x onerror="),
        "it is shown"
    );
    assert!(!hostile.dom.contains(">owned"), "no script has run");
    assert!(!hostile.dom.contains(['\u{1b}', '\u{202e}', '\u{0}']));
    assert_eq!(count_elements(&hostile.dom), count_elements(&harmless.dom));
}

#[test]
fn a_link_to_a_sample_leads_into_the_timeline() {
    let Some(chromium) = chromium() else { return };
    let page = write_report("linked", &recorded_events("failed"));
    let html = std::fs::read_to_string(&page).expect("read");
    let links: Vec<&str> = html
        .split("href=\"#e")
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
        .collect();

    assert!(links.len() >= 3, "{links:?}");
    for seq in &links {
        assert!(
            html.contains(&format!("id=\"e{seq}\"")),
            "event {seq} is in the timeline"
        );
    }

    let loaded = open(&chromium, &page, &format!("#e{}", links[0]), "dark");

    assert_quiet_and_inert(&loaded, &page);
}

#[test]
fn a_chromium_with_its_own_tmp_can_be_used() {
    let snap = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/chromium-with-own-tmp");
    if chromium().is_none() {
        return;
    }
    // Ubuntu refuses such namespaces, but there the other tests use a real snap.
    if !can_start(&snap) || snap.starts_with("/tmp") {
        return say_that_test_did_not_run(
            "it needs a mount namespace, and a checkout outside /tmp",
        );
    }
    let dir = create_browser_dir();
    let page = dir.path().join("page.html");
    std::fs::write(&page, "<img src=\"http://nowhere.invalid/a.png\">").expect("written");

    let loaded = open(&snap, &page, "", "light");

    assert_eq!(loaded.requested_urls, ["http://nowhere.invalid/a.png"]);
}

fn can_start(chromium: &Path) -> bool {
    let output = Command::new(chromium).arg("--version").output();
    output.is_ok_and(|output| output.status.success())
}
