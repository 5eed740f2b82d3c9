//! Asks an app's web page for its icon.

use super::Icon;
use super::links::{self, FAVICON_WIDTH, Link};
use super::site::Site;
use reqwest::{Client, Url, header};
use std::net::SocketAddr;

/// The most bytes that are read of a response. An icon must be smaller.
const MAX_BODY: usize = 256 << 10;
/// The most redirects that are followed from one URL.
const MAX_REDIRECTS: usize = 3;
/// The most declared icons that are tried.
const MAX_TRIES: usize = 3;

/// The site's best icon that is declared to be at least so many pixels wide. The caller limits the time.
pub(super) async fn icon(site: &Site, min_width: u32) -> Option<Icon> {
    // Apps sign their own certificates, and the requests have no secret.
    let client = outgoing::http(outgoing::Trust::Any)
        .ok()?
        .no_proxy()
        .resolve(site.start.host_str()?, SocketAddr::new(site.board, 0))
        .user_agent(model::route::ICON_AGENT)
        .build()
        .ok()?;
    let (mut found, manifest) = match get(&client, site, site.start.clone()).await {
        Some((url, page)) => links::of_page(url, &String::from_utf8_lossy(&page)),
        None => (Vec::new(), None),
    };
    if let Some(url) = manifest
        && let Some((url, json)) = get(&client, site, url).await
    {
        found.extend(links::of_manifest(&url, &json));
    }
    found.retain(|link| site.has(&link.url));
    found.sort_by_key(Link::rank);
    found.truncate(MAX_TRIES);
    found.push(Link {
        url: site.start.join("/favicon.ico").ok()?,
        width: FAVICON_WIDTH,
    });
    found.retain(|link| link.width >= min_width);
    for link in found {
        if let Some((_, bytes)) = get(&client, site, link.url).await
            && bytes.len() < MAX_BODY
            && let Some(icon) = Icon::sniff(&bytes)
        {
            return Some(icon);
        }
    }
    None
}

/// The URL after redirects within the site, and the beginning of the body.
async fn get(client: &Client, site: &Site, mut url: Url) -> Option<(Url, Vec<u8>)> {
    for _ in 0..=MAX_REDIRECTS {
        if !site.has(&url) {
            break;
        }
        let request = client.get(url.clone()).header(header::ACCEPT, "text/html, */*");
        let mut response = request.send().await.ok()?.error_for_status().ok()?;
        if response.status().is_redirection() {
            url = url
                .join(response.headers().get(header::LOCATION)?.to_str().ok()?)
                .ok()?;
            continue;
        }
        let mut body = Vec::new();
        while body.len() < MAX_BODY {
            let Some(chunk) = response.chunk().await.ok()? else {
                break;
            };
            body.extend_from_slice(&chunk[..chunk.len().min(MAX_BODY - body.len())]);
        }
        return Some((url, body));
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    /// A server that answers these paths. A text that begins with `/` or `http` is a redirect.
    async fn serve(paths: Vec<(&'static str, String)>) -> Site {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (mut stream, mut head) = (BufReader::new(stream), String::new());
                while stream.read_line(&mut head).await.unwrap() > 2 {}
                let answer = match paths
                    .iter()
                    .find(|(path, _)| head.split(' ').nth(1) == Some(*path))
                {
                    Some((_, to)) if to.starts_with('/') || to.starts_with("http") => {
                        format!("HTTP/1.0 302 Found\r\nLocation: {to}\r\n\r\n")
                    }
                    Some((_, body)) => format!("HTTP/1.0 200 OK\r\n\r\n{body}"),
                    None => "HTTP/1.0 404 Not Found\r\n\r\n".to_owned(),
                };
                let _closed = stream.write_all(answer.as_bytes()).await;
            }
        });
        Site {
            start: format!("http://{address}/").parse().unwrap(),
            board: address.ip(),
            is_route: false,
        }
    }

    #[tokio::test]
    async fn an_icon_is_found_behind_a_redirect_and_a_manifest() {
        let paths = [
            ("/", "/web/"),
            ("/web/", "<link rel=manifest href=m.json>"),
            ("/web/m.json", r#"{"icons": [{"src": "a.svg"}]}"#),
            ("/web/a.svg", "<svg/>"),
        ];
        let site = serve(paths.map(|(path, text)| (path, text.to_owned())).into()).await;
        assert_eq!(icon(&site, 96).await.unwrap().bytes, "<svg/>");
    }

    #[tokio::test]
    async fn other_servers_loops_and_huge_files_are_passed_over() {
        let other = serve(vec![("/a.svg", "<svg/>".to_owned())]).await;
        let foreign = format!("{}a.svg", other.start);
        let page = [foreign.as_str(), "away.svg", "loop.svg", "huge.svg"]
            .map(|href| format!("<link rel=icon href='{href}'>"));
        let site = serve(vec![
            ("/", page.concat()),
            ("/away.svg", foreign),
            ("/loop.svg", "/loop.svg".to_owned()),
            ("/huge.svg", "<svg>".repeat(MAX_BODY)),
            ("/favicon.ico", "GIF89a".to_owned()),
        ])
        .await;
        assert_eq!(icon(&site, 0).await.unwrap().bytes, "GIF89a");
        assert!(icon(&site, 96).await.is_none());
    }
}
