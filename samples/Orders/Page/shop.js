const shown = 20;
const answer = document.getElementById("answer");
let frame;

// Each order has its own ID, so sending it twice creates only one order.
async function order(item) {
    const body = JSON.stringify({ id: crypto.randomUUID(), item, quantity: 1 });
    for (let tries = 0; tries < 10; tries++) {
        const response = await fetch("/orders", { method: "POST", headers: { "Content-Type": "application/json" }, body }).catch(() => null);
        if (response && response.status !== 503 && response.status !== 504) {
            answer.textContent = response.ok ? `One ${item} is ordered.` : (await response.json()).detail;
            return showStock();
        }
        await new Promise(resolve => setTimeout(resolve, 500));
    }
    answer.textContent = "The shop does not answer.";
}

async function showStock() {
    const response = await fetch("/shop").catch(() => null);
    if (!response?.ok)
        return;
    const shop = await response.json();
    document.title = document.getElementById("title").textContent = shop.title;
    document.getElementById("stock").replaceChildren(...shop.stock.map(({ item, count }) => {
        const button = document.createElement("button");
        button.textContent = `Order ${item} (${count} left)`;
        button.onclick = () => order(item);
        return button;
    }));
}

// Keeps a copy of a feed's records by their IDs. After a broken connection, the browser resumes the feed on any replica.
function follow(name) {
    const records = new Map();
    const changes = new EventSource(`/${name}/changes`);
    const on = (type, apply) => changes.addEventListener(type, event => {
        const { key, value } = JSON.parse(event.data);
        apply(key?.slice(name.length + 1), value);
        cancelAnimationFrame(frame);
        frame = requestAnimationFrame(showOrders);
    });
    on("reset", () => records.clear());
    on("put", (id, value) => records.set(id, JSON.parse(value)));
    on("delete", id => records.delete(id));
    return records;
}

function showOrders() {
    const rows = [...orders.values()].map(({ id, item, quantity }) => ({ id, item, quantity, invoice: invoices.get(id) }));
    const place = row => row.invoice?.number ?? Number.MAX_SAFE_INTEGER;
    rows.sort((one, other) => place(other) - place(one));
    document.getElementById("orders").replaceChildren(...rows.slice(0, shown).map(({ id, item, quantity, invoice }) => {
        const row = document.createElement("tr");
        for (const text of [id.slice(0, 8), `${quantity} ${item}`, invoice?.number ?? "", invoice ? (invoice.cents / 100).toFixed(2) : ""])
            row.insertCell().textContent = text;
        return row;
    }));
}

const orders = follow("orders");
const invoices = follow("invoices");
await showStock();
setInterval(showStock, 1000);
