//! `hearsay serve`: a local web server for browsing stored runs.
//!
//! Invariants: the server listens only on 127.0.0.1, never writes, and serves nothing outside the
//! store. It accepts only its own host name, which prevents DNS rebinding attacks.

mod pages;

use std::convert::Infallible;
use std::io::Read;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hearsay_engine::store::{open_lines, plain_or_compressed};
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, X_CONTENT_TYPE_OPTIONS};
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;

use crate::RunsError;

/// Serves the store at 127.0.0.1 until Ctrl-C. `on_ready` receives the address once the server
/// listens.
pub fn serve(store: &Path, port: u16, on_ready: impl FnOnce(SocketAddr)) -> Result<(), RunsError> {
    let store = Arc::new(store.canonicalize().map_err(|error| RunsError::ReadStore(store.to_owned(), error))?);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(RunsError::Runtime)?;
    runtime.block_on(async {
        let listener =
            TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(|error| RunsError::Listen(port, error))?;
        let address = listener.local_addr().map_err(|_| RunsError::Address)?;
        on_ready(address);
        tokio::select! {
            () = accept_connections(&listener, address, &store) => Ok(()),
            _ = tokio::signal::ctrl_c() => Ok(()),
        }
    })
}

async fn accept_connections(listener: &TcpListener, address: SocketAddr, store: &Arc<PathBuf>) {
    loop {
        // The browser retries a failed connection.
        let Ok((stream, _)) = listener.accept().await else { continue };
        let store = Arc::clone(store);
        let answer = service_fn(move |request: Request<Incoming>| {
            let store = Arc::clone(&store);
            async move { Ok::<_, Infallible>(answer(&request, address, &store)) }
        });
        tokio::spawn(hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), answer));
    }
}

type HttpResponse = Response<Full<Bytes>>;

/// Validates a request's host and method, and routes it to a page or a file.
fn answer<B>(request: &Request<B>, address: SocketAddr, store: &Path) -> HttpResponse {
    let host = request.headers().get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let own_hosts = [format!("127.0.0.1:{}", address.port()), format!("localhost:{}", address.port())];
    if !own_hosts.iter().any(|name| name == host) {
        return text_response(
            StatusCode::MISDIRECTED_REQUEST,
            format!("This server accepts requests only for http://{}/.\n", own_hosts[0]),
        );
    }
    if ![Method::GET, Method::HEAD].contains(request.method()) {
        return text_response(
            StatusCode::METHOD_NOT_ALLOWED,
            "This server is read-only. It accepts only GET and HEAD requests.\n".to_owned(),
        );
    }
    let path = request.uri().path();
    let query = request.uri().query().unwrap_or_default();
    match path {
        "/" => match pages::list(store, query) {
            Ok(page) => html_response(page, "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'"),
            Err(error) => text_response(StatusCode::INTERNAL_SERVER_ERROR, format!("Cannot read the store: {error}\n")),
        },
        "/compare" => match pages::compare(query) {
            Ok(page) => html_response(page, "default-src 'none'; style-src 'unsafe-inline'; frame-src 'self'"),
            Err(help) => text_response(StatusCode::BAD_REQUEST, format!("{help}\n")),
        },
        _ => file(store, path),
    }
}

fn text_response(status: StatusCode, message: String) -> HttpResponse {
    let mut answer = Response::new(Full::new(Bytes::from(message)));
    *answer.status_mut() = status;
    answer.headers_mut().insert(CONTENT_TYPE, "text/plain; charset=utf-8".parse().expect("the header value is valid"));
    answer
}

fn html_response(page: String, policy: &'static str) -> HttpResponse {
    let mut answer = text_response(StatusCode::OK, page);
    answer.headers_mut().insert(CONTENT_TYPE, "text/html; charset=utf-8".parse().expect("the header value is valid"));
    answer.headers_mut().insert(CONTENT_SECURITY_POLICY, policy.parse().expect("the header value is valid"));
    answer
}

/// Serves a file of a run, such as `/quickstart/20261123T171103-7/report.html`, decompressed. Links
/// are followed only within the store.
fn file(store: &Path, path: &str) -> HttpResponse {
    let not_found = || text_response(StatusCode::NOT_FOUND, format!("{path} was not found in the store.\n"));
    let Some(name) = pages::decoded(path.trim_start_matches('/')) else { return not_found() };
    let found = plain_or_compressed(&store.join(name)).canonicalize().ok();
    let Some(found) = found.filter(|found| found.starts_with(store) && found.is_file()) else { return not_found() };
    let mut content = Vec::new();
    if open_lines(&found).and_then(|mut file| file.read_to_end(&mut content)).is_err() {
        return not_found();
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
    fn serves_only_store_files_and_only_to_its_own_host_name() {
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
        let run = hearsay_engine::store::RunDirectory::open(&store.join("a b"));
        std::fs::write(run.history(), "{}\n".repeat(5_000)).unwrap();
        run.pack().unwrap();
        assert_eq!(
            (run.history().exists(), get("/a%20b/history.jsonl")),
            (false, 200),
            "a compressed file is served under its original name"
        );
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
