const attemptsMax = 5;
const buttons = new Map();

// The orders that have no result yet, and the latest results. Those with an unknown outcome survive a reload.
let orders = JSON.parse(sessionStorage.getItem("orders") ?? "[]").map(order => ({ ...order, state: "unknown" }));

const texts = {
    pending: ({ item }) => `Ordering one ${item}…`,
    retrying: ({ item }) => `Still ordering one ${item}…`,
    unknown: ({ item }) => `It is unknown whether the ${item} was ordered. Press its button again to find out; that cannot order it twice.`,
    failed: ({ item, reason }) => `The ${item} was not ordered. ${reason}`,
    placed: ({ item }) => `One ${item} is ordered.`,
};

const isOpen = ({ state }) => state !== "placed" && state !== "failed";

function setState(order, state, reason) {
    Object.assign(order, { state, reason });
    sessionStorage.setItem("orders", JSON.stringify(orders.filter(isOpen)));
    showAnswers();
}

// Each order has its own ID, so sending it twice creates only one order. While an order is in doubt, its button repeats it.
function buy(item) {
    orders = orders.filter(isOpen);
    const doubtful = orders.find(order => order.item === item && order.state !== "pending");
    if (!doubtful) {
        orders.push({ id: crypto.randomUUID(), item });
        send(orders.at(-1));
    } else if (doubtful.state === "unknown") {
        send(doubtful);
    }
}

async function send(order) {
    let mayBePlaced = order.state === "unknown";
    const body = JSON.stringify({ id: order.id, item: order.item, quantity: 1 });
    setState(order, mayBePlaced ? "retrying" : "pending");
    for (let attempt = 1; attempt <= attemptsMax; attempt++) {
        const request = { method: "POST", headers: { "Content-Type": "application/json" }, body, signal: AbortSignal.timeout(5000) };
        const response = await fetch("/orders", request).catch(() => null);
        if (response?.ok)
            return setState(order, "placed");
        if (response?.status === 400 || response?.status === 409)
            return setState(order, "failed", (await response.json().catch(() => null))?.detail ?? "The shop refused it.");
        // Of all other failures, only 503 promises that nothing was written.
        mayBePlaced ||= response?.status !== 503;
        setState(order, "retrying");
        await new Promise(resolve => setTimeout(resolve, 500));
    }
    setState(order, mayBePlaced ? "unknown" : "failed", "The shop is unavailable.");
}

// Leaves unchanged text alone, so that it stays selected and screen readers do not repeat it.
function setText(element, text) {
    if (element.textContent !== text)
        element.textContent = text;
}

function showAnswers() {
    setText(document.getElementById("answer"), orders.map(order => texts[order.state](order)).join("\n"));
}

// A button is created once, because a new one would lose the focus, and any click that has begun.
function showStock(stock) {
    for (const { item, count } of stock) {
        if (!buttons.has(item)) {
            buttons.set(item, document.getElementById("stock").appendChild(document.createElement("button")));
            buttons.get(item).onclick = () => buy(item);
        }
        setText(buttons.get(item), `Order ${item} (${count === null ? "stock unknown" : `${count} left`})`);
    }
    for (const [item, button] of buttons)
        button.hidden = !stock.some(shelf => shelf.item === item);
}

function showRows(rows) {
    const body = document.getElementById("orders");
    rows.forEach(({ id, item, quantity, invoice }, at) => {
        const row = body.rows[at] ?? body.insertRow();
        [id.slice(0, 8), `${quantity} ${item}`, `${invoice?.number ?? ""}`, invoice ? (invoice.cents / 100).toFixed(2) : ""]
            .forEach((text, column) => setText(row.cells[column] ?? row.insertCell(), text));
    });
    while (body.rows.length > rows.length)
        body.deleteRow(-1);
}

new BroadcastChannel("shop").onmessage = ({ data: { shop, isCurrent, rows } }) => {
    const problems = [...isCurrent ? [] : ["The shop is not responding, so this page may be out of date."], ...shop?.problems ?? []];
    setText(document.getElementById("problems"), problems.join("\n"));
    showRows(rows);
    if (!shop)
        return;
    document.title = shop.title;
    setText(document.getElementById("title"), shop.title);
    setText(document.getElementById("discount"), `The discount is ${shop.discount}%.`);
    showStock(shop.stock);
};
new SharedWorker("/updates.js");
showAnswers();
