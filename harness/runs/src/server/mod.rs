//! `hearsay serve`: the stored runs in a browser, for the people of this machine.
//!
//! Invariants: it listens on 127.0.0.1 alone, answers to its own host name only (a page elsewhere could otherwise have a browser read the
//! store under a name that it points here), reads and never writes, and gives nothing that lies outside the store.

use std::convert::Infallible;
use std::io::Read;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, X_CONTENT_TYPE_OPTIONS};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;

use crate::store::{open_lines, plain_or_packed};

use super::directory::StoreArgs;
use super::{announce, failed, misused, runs_page};

/// What to serve, and where.
#[derive(Clone, Debug, Args)]
pub(super) struct ServeArgs {
    #[command(flatten)]
    store: StoreArgs,
    /// The port to listen on at 127.0.0.1. Use 0 for any free port
    #[arg(long, value_name = "PORT", default_value_t = 7300)]
    port: u16,
}

/// Serves until it is interrupted.
pub(super) fn run(args: &ServeArgs) -> ExitCode {
    let store = match args.store.path().canonicalize() {
        Ok(store) => Arc::new(store),
        Err(error) => {
            return misused(&format!(
                "cannot read the store {}: {error}\n\
             help: name the directory in which `hearsay run` stored its runs",
                args.store.path().display()
            ));
        }
    };
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return failed(&format!("cannot start the async runtime: {error}")),
    };
    runtime.block_on(async {
        let listener = match TcpListener::bind((Ipv4Addr::LOCALHOST, args.port)).await {
            Ok(listener) => listener,
            Err(error) => {
                return misused(&format!(
                    "cannot listen on port {}: {error}\nhelp: choose another port with --port",
                    args.port
                ));
            }
        };
        let Ok(address) = listener.local_addr() else {
            return failed(&"cannot determine the address of the listening socket");
        };
        announce(&format!(
            "http://{address}/ serves the runs in {}. Press Ctrl-C to stop.\n",
            args.store.path().display()
        ));
        tokio::select! {
            () = serve(&listener, address, &store) => ExitCode::SUCCESS,
            _ = tokio::signal::ctrl_c() => ExitCode::SUCCESS,
        }
    })
}

async fn serve(listener: &TcpListener, address: SocketAddr, store: &Arc<PathBuf>) {
    loop {
        // A connection that fails is the browser's to make again.
        let Ok((stream, _)) = listener.accept().await else { continue };
        let store = Arc::clone(store);
        let answer = service_fn(move |request: Request<Incoming>| {
            let store = Arc::clone(&store);
            async move { Ok::<_, Infallible>(answer(&request, address, &store)) }
        });
        tokio::spawn(hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), answer));
    }
}

type Answer = Response<Full<Bytes>>;

fn answer<B>(request: &Request<B>, address: SocketAddr, store: &Path) -> Answer {
    let host = request.headers().get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let own = [format!("127.0.0.1:{}", address.port()), format!("localhost:{}", address.port())];
    if !own.iter().any(|name| name == host) {
        return told(
            StatusCode::MISDIRECTED_REQUEST,
            format!("This server accepts requests only for http://{}/.\n", own[0]),
        );
    }
    if ![Method::GET, Method::HEAD].contains(request.method()) {
        return told(
            StatusCode::METHOD_NOT_ALLOWED,
            "This server is read-only. It accepts only GET and HEAD requests.\n".to_owned(),
        );
    }
    let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
    match path {
        "/" => match runs_page::list(store, query) {
            Ok(page) => page_of(page, "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'"),
            Err(error) => told(StatusCode::INTERNAL_SERVER_ERROR, format!("Cannot read the store: {error}\n")),
        },
        "/compare" => match runs_page::compare(query) {
            Ok(page) => page_of(page, "default-src 'none'; style-src 'unsafe-inline'; frame-src 'self'"),
            Err(mend) => told(StatusCode::BAD_REQUEST, format!("{mend}\n")),
        },
        _ => file(store, path),
    }
}

fn told(status: StatusCode, words: String) -> Answer {
    let mut answer = Response::new(Full::new(Bytes::from(words)));
    *answer.status_mut() = status;
    answer.headers_mut().insert(CONTENT_TYPE, "text/plain; charset=utf-8".parse().expect("the header value is valid"));
    answer
}

fn page_of(page: String, policy: &'static str) -> Answer {
    let mut answer = told(StatusCode::OK, page);
    answer.headers_mut().insert(CONTENT_TYPE, "text/html; charset=utf-8".parse().expect("the header value is valid"));
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, policy.parse().expect("the header value is valid"));
    answer
}

/// A file of a run, such as `/quickstart/20261123T171103-7/report.html`, unpacked. Links are followed as long as they stay in the store.
fn file(store: &Path, path: &str) -> Answer {
    let nothing = || told(StatusCode::NOT_FOUND, format!("{path} was not found in the store.\n"));
    let Some(name) = runs_page::decoded(path.trim_start_matches('/')) else { return nothing() };
    let found = plain_or_packed(&store.join(name)).canonicalize().ok();
    let Some(found) = found.filter(|found| found.starts_with(store) && found.is_file()) else { return nothing() };
    let mut content = Vec::new();
    if open_lines(&found).and_then(|mut file| file.read_to_end(&mut content)).is_err() {
        return nothing();
    }
    let kind = match found.extension().and_then(|extension| extension.to_str()) {
        Some("html") => "text/html; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("json") => "application/json",
        _ => "text/plain; charset=utf-8",
    };
    let mut answer = Response::new(Full::new(Bytes::from(content)));
    answer.headers_mut().insert(CONTENT_TYPE, kind.parse().expect("the header value is valid"));
    answer.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, "nosniff".parse().expect("the header value is valid"));
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_is_in_the_store_is_given_and_only_to_its_own_host_name() {
        let place = tempfile::tempdir().unwrap();
        std::fs::write(place.path().join("secret"), "s").unwrap();
        let store = place.path().join("store");
        std::fs::create_dir_all(store.join("a b")).unwrap();
        std::fs::write(store.join("a b/report.html"), "r").unwrap();
        std::os::unix::fs::symlink("../secret", store.join("link")).unwrap();
        let store = store.canonicalize().unwrap();
        let address: SocketAddr = "127.0.0.1:7300".parse().unwrap();
        let status = |method: Method, host: &str, path: &str| {
            let request = Request::builder().method(method).uri(path).header(HOST, host).body(()).unwrap();
            answer(&request, address, &store).status().as_u16()
        };
        let get = |path: &str| status(Method::GET, "localhost:7300", path);
        let run = crate::store::RunDirectory::open(&store.join("a b"));
        std::fs::write(run.history(), "{}\n".repeat(5_000)).unwrap();
        run.pack().unwrap();
        assert_eq!((run.history().exists(), get("/a%20b/history.jsonl")), (false, 200), "a packed file has its name");
        assert_eq!((get("/"), get("/a%20b/report.html")), (200, 200));
        for outside in ["/link", "/../secret", "/%2e%2e/secret", "/%2Fetc/passwd", "//etc/passwd", "/a%20b", "/%ff%00"]
        {
            assert_eq!(get(outside), 404, "{outside}");
        }
        assert_eq!(status(Method::GET, "evil.example:7300", "/"), 421);
        assert_eq!(status(Method::GET, "", "/a%20b/report.html"), 421);
        assert_eq!(status(Method::POST, "127.0.0.1:7300", "/"), 405);
    }
}
