// Runs once for all tabs, and tells them what to show. A browser opens only six HTTP/1.1 connections to a site, and each feed keeps one.
const shown = 20;
const tabs = new BroadcastChannel("shop");
let shop = null;
let isCurrent = true;
let publishing = null;

function publish() {
    publishing ??= setTimeout(() => {
        publishing = null;
        const rows = [...orders.values()].map(order => ({ ...order, invoice: invoices.get(order.id) }));
        const place = row => row.invoice?.number ?? Number.MAX_SAFE_INTEGER;
        tabs.postMessage({ shop, isCurrent, rows: rows.sort((one, other) => place(other) - place(one)).slice(0, shown) });
    }, 20);
}

// Keeps a copy of a feed's records by their IDs. After a broken connection, the browser resumes the feed on any replica.
function follow(name) {
    const records = new Map();
    const changes = new EventSource(`/${name}/changes`);
    const on = (type, apply) => changes.addEventListener(type, event => {
        const { key, value } = JSON.parse(event.data);
        apply(key?.slice(name.length + 1), value);
        publish();
    });
    on("reset", () => records.clear());
    on("put", (id, value) => records.set(id, JSON.parse(value)));
    on("delete", id => records.delete(id));
    return records;
}

// One request at a time, so that an outage does not use up the connections.
async function poll() {
    const read = await fetch("/shop", { signal: AbortSignal.timeout(5000) }).then(response => response.ok ? response.json() : null).catch(() => null);
    isCurrent = read !== null;
    if (isCurrent)
        shop = { title: read.title, discount: read.discount, stock: read.stock, problems: read.problems };
    publish();
    setTimeout(poll, 1000);
}

const orders = follow("orders");
const invoices = follow("invoices");
addEventListener("connect", publish);
poll();
