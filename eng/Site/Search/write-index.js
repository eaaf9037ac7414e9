// Usage: node write-index.js SITE. Cuts the finished pages into sections, and writes them to SITE/index.json, which public/search.js searches.
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const site = process.argv[2];
const entities = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'", nbsp: " " };

const articleOf = href => readFileSync(join(site, href), "utf8").match(/<article[^>]*>(.*)<\/article>/s)?.[1];

const textOf = html => html.replace(/<\/?(?:a|code|em|span|strong|wbr)\b[^>]*>/g, "").replace(/<[^>]*>/g, " ")
    .replace(/&#(\d+);/g, (_, code) => String.fromCodePoint(code)).replace(/&(\w+);/g, (entity, name) => entities[name] ?? entity)
    .replace(/\s+/g, " ").trim();

function kindOf(href) {
    if (href.startsWith("api/"))
        return "api";
    return href.startsWith("docs/internals/") || href === "docs/format.html" ? "contributors" : "manual";
}

// These parts repeat names that are defined elsewhere: the source of diagrams, and the signatures and lists of types in the API reference.
function withoutRepetition(html, kind) {
    const parts = kind === "api"
        ? /<dl class="(?:typelist|jumplist).*?<\/dl>|<div class="(?:facts|codewrapper).*?<\/div>|<h4 class="section".*?<\/h4>/gs
        : /<code class="lang-mermaid">.*?<\/code>/gs;
    return html.replace(parts, "");
}

function readSection(html, kind) {
    const [, attributes, heading, body] = html.match(/^<h\d([^>]*)>(.*?)<\/h\d>(.*)/s);
    // The first cell of a row is what the row defines, such as a setting, a metric or an error.
    const names = body.matchAll(kind === "api" ? /<dt id=[^>]*>(.*?)<\/dt>/gs : /<tr>\s*<td[^>]*>(.*?)<\/td>/gs);
    return {
        anchor: attributes.match(/ id="([^"]*)"/)?.[1] ?? "",
        heading: kind === "api" ? textOf(heading).replace(/\(.*/, "") : textOf(heading),
        names: names.flatMap(name => textOf(name[1]).split(", ")).toArray(),
        text: textOf(body),
    };
}

// The manual's index names and describes each page in a few words. The index itself is no result, because it would match nearly every query.
const manualIndex = "docs/index.html";
const rows = new Map(articleOf(manualIndex).matchAll(/<tr>\s*<td>(.*?)<\/td>(.*?)<\/tr>/gs).flatMap(([, links, topics]) =>
    links.matchAll(/<a href="([^"#]*)">(.*?)<\/a>/g).map(([, href, label]) => [`docs/${href}`, { label: textOf(label), topics: textOf(topics) }])));

const pages = [];
for (const href of globSync("**/*.html", { cwd: site }).map(file => file.replaceAll("\\", "/")).sort()) {
    const article = articleOf(href), kind = kindOf(href);
    if (article === undefined || href === manualIndex)
        continue;
    const sections = withoutRepetition(article, kind).split(/(?=<h[1-4][ >])/).filter(part => /^<h[1-4]/.test(part))
        .map(part => readSection(part, kind)).filter((section, at) => at === 0 || section.text !== "");
    pages.push({ href, kind, title: sections[0].heading, label: "", topics: "", ...rows.get(href), sections });
}

writeFileSync(join(site, "index.json"), JSON.stringify(pages));
