//! The icons that a web page or its manifest names. Pure.

use regex::Regex;
use reqwest::Url;
use serde_json::Value;

/// The width in pixels that suits the largest tile. Vector images and Apple's touch icons count as this wide.
const IDEAL_WIDTH: u32 = 192;
/// The width of a favicon that declares none.
pub(super) const FAVICON_WIDTH: u32 = 32;
/// The most tags of a page, and the most icons of a manifest, that are read.
const MAX_LINKS: usize = 200;

/// An icon's address and declared width.
pub(super) struct Link {
    pub url: Url,
    pub width: u32,
}

impl Link {
    fn new(url: Url, sizes: &str, usual: u32) -> Self {
        let widths = sizes
            .split(' ')
            .filter_map(|size| size.split_once(['x', 'X'])?.0.parse::<u32>().ok());
        let width = if url.path().ends_with(".svg") {
            IDEAL_WIDTH
        } else {
            widths.max().unwrap_or(usual)
        };
        Self { url, width }
    }

    /// Sorts the best icon first: a sharp icon, and of those the smallest.
    pub fn rank(&self) -> (bool, u32) {
        (self.width < IDEAL_WIDTH / 2, self.width.abs_diff(IDEAL_WIDTH))
    }
}

/// The icons of the page at `base`, and its manifest.
pub(super) fn of_page(mut base: Url, html: &str) -> (Vec<Link>, Option<Url>) {
    let (mut links, mut manifest) = (Vec::new(), None);
    let patterns = [
        r"<((?i-u:link|base))([^<>]*)>",
        r#"([a-zA-Z-]+) *= *("[^"]*"|'[^']*'|[!-~]+)"#,
    ];
    let [Ok(tags), Ok(attributes)] = patterns.map(Regex::new) else {
        return (links, manifest);
    };
    for tag in tags.captures_iter(html).take(MAX_LINKS) {
        let value = |name: &str| {
            let found = attributes
                .captures_iter(&tag[2])
                .find(|pair| pair[1].eq_ignore_ascii_case(name));
            found.map(|pair| pair[2].trim_matches(['"', '\'']).replace("&amp;", "&"))
        };
        let Some(url) = value("href").and_then(|href| base.join(&href).ok()) else {
            continue;
        };
        let relations = value("rel").unwrap_or_default().to_ascii_lowercase();
        let sizes = value("sizes").unwrap_or_default();
        if tag[1].eq_ignore_ascii_case("base") {
            base = url;
        } else if relations == "manifest" {
            manifest = Some(url);
        } else if relations.contains("apple-touch-icon") {
            links.push(Link::new(url, &sizes, IDEAL_WIDTH));
        } else if relations.split(' ').any(|relation| relation == "icon") {
            links.push(Link::new(url, &sizes, FAVICON_WIDTH));
        }
    }
    (links, manifest)
}

/// The coloured icons of the manifest at `base`.
pub(super) fn of_manifest(base: &Url, json: &[u8]) -> Vec<Link> {
    let manifest: Value = serde_json::from_slice(json).unwrap_or_default();
    let icons = manifest["icons"].as_array().into_iter().flatten().take(MAX_LINKS);
    let link = |icon: &Value| {
        let url = base.join(icon["src"].as_str()?).ok()?;
        Some(Link::new(
            url,
            icon["sizes"].as_str().unwrap_or_default(),
            FAVICON_WIDTH,
        ))
    };
    icons
        .filter(|icon| icon["purpose"] != "monochrome")
        .filter_map(link)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sharp_icons_of_the_page_and_its_manifest_come_first() {
        let html = r#"<base href="/web/"><LINK REL="Shortcut Icon" HREF='a.ico?b&amp;c'><link rel=stylesheet href=a.css>
            <link rel="mask-icon" href="mask.svg"><link href=/touch.png
            rel=apple-touch-icon sizes=180x180><link rel="manifest" href="app/m.json"/><link rel="icon"><link rel="é"#;
        let (mut links, manifest) = of_page("http://a.local/login".parse().unwrap(), html);
        let json = br#"{"icons": [{"src": "big.png", "sizes": "512x512"}, {"src": "flat.svg", "purpose": "monochrome"}, 7]}"#;
        links.extend(of_manifest(&manifest.unwrap(), json));
        links.sort_by_key(Link::rank);
        let found = Vec::from_iter(
            links
                .iter()
                .map(|link| link.url.as_str().trim_start_matches("http://a.local")),
        );
        assert_eq!(found, ["/touch.png", "/web/app/big.png", "/web/a.ico?b&c"]);
    }
}
