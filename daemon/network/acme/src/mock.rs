//! An HTTP server on loopback that gives prepared answers in turn.

use parking_lot::Mutex;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

pub(crate) struct Server {
    pub url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

/// The status with further header lines, and the body, in which `URL` stands for the server's.
pub(crate) fn answer(status: &str, body: &str) -> (String, String) {
    (status.to_owned(), body.to_owned())
}

impl Server {
    pub async fn start(answers: Vec<(String, String)>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let requests = Arc::<Mutex<Vec<String>>>::default();
        let (own, seen) = (url.clone(), requests.clone());
        tokio::spawn(async move {
            for (status, body) in answers {
                let mut stream = BufReader::new(listener.accept().await.unwrap().0);
                let mut request = String::new();
                while stream.read_line(&mut request).await.unwrap() > 2 {}
                let length = request
                    .lines()
                    .find_map(|line| line.strip_prefix("content-length: "));
                let mut content = vec![0; length.map_or(0, |length| length.parse().unwrap())];
                stream.read_exact(&mut content).await.unwrap();
                seen.lock().push(request + &String::from_utf8(content).unwrap());
                let body = body.replace("URL", &own);
                let head = format!(
                    "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}",
                    body.len()
                );
                // The client hangs up on a body that is too large.
                let _ = stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await;
            }
        });
        Self { url, requests }
    }

    /// The requests so far, with headers and bodies.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().clone()
    }

    /// Their methods and targets.
    pub fn targets(&self) -> Vec<String> {
        let target = |request: &String| request.split(" HTTP/").next().unwrap().to_owned();
        self.requests().iter().map(target).collect()
    }
}
