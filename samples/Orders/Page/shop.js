const shown = 20;
const answer = document.getElementById("answer");

// Each order has its own ID, so sending it twice creates only one order.
async function order(item) {
    const body = JSON.stringify({ id: crypto.randomUUID(), item, quantity: 1 });
    for (let tries = 0; tries < 10; tries++) {
        const response = await fetch("/orders", { method: "POST", headers: { "Content-Type": "application/json" }, body }).catch(() => null);
        if (response?.ok || response?.status === 409) {
            answer.textContent = response.ok ? `One ${item} is ordered.` : `There is no ${item} left.`;
            return show();
        }
        await new Promise(resolve => setTimeout(resolve, 500));
    }
    answer.textContent = "The shop does not answer.";
}

async function show() {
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
    const invoices = new Map(shop.invoices.map(invoice => [invoice.order, invoice]));
    const rows = shop.orders.map(({ id, item, quantity }) => ({ id, item, quantity, invoice: invoices.get(id) }));
    const place = row => row.invoice?.number ?? Number.MAX_SAFE_INTEGER;
    rows.sort((one, other) => place(other) - place(one));
    document.getElementById("orders").replaceChildren(...rows.slice(0, shown).map(({ id, item, quantity, invoice }) => {
        const row = document.createElement("tr");
        for (const text of [id.slice(0, 8), `${quantity} ${item}`, invoice?.number ?? "", invoice ? (invoice.cents / 100).toFixed(2) : ""])
            row.insertCell().textContent = text;
        return row;
    }));
}

await show();
setInterval(show, 1000);
