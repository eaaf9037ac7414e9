import { button, count, element, milliseconds, noted, refill, row, size, table } from "./dom.js";
import { carryOut, confirm, tell, write } from "./calls.js";
import { charts } from "./charts.js";
import { findings, tiles, verdict } from "./summary.js";

const columns = ["Member", "Role", "State", "Replication lag", "Disk", "Log flush", "Memory", "Actions"];

export function membersView(main, _, known) {
    const title = element("h1", { class: "cluster" });
    const troubles = element("div", { role: "alert" });
    const figures = element("dl", { class: "tiles" });
    const plots = element("div", { class: "charts" });
    const shown = known?.mayWrite ? columns : columns.slice(0, -1);
    const members = table(shown);
    const events = element("ul", { class: "events" });
    const rows = new Map();
    main.append(
        title, troubles, figures, plots, element("section", { class: "members" }, element("h2", {}, "Members"), members),
        element("section", {}, element("h2", {}, "Events"), events), known?.mayWrite ? upkeep() : "");

    let revision = 0;
    const update = status => {
        revision = status.revision;
        refill(title, [element("span", {}, status.cluster), verdict(status)]);
        refill(troubles, findings(status));
        refill(figures, tiles(status));
        refill(plots, charts(status.samples));
        updateRows(status, shown, members.tBodies[0], rows);
        refill(events, status.events.map(event => element(
            "li", {}, element("time", { datetime: event.time }, new Date(event.time).toLocaleTimeString()),
            element("span", { class: event.isTrouble ? "bad" : null }, event.text))));
    };

    function upkeep() {
        const frame = element("iframe", { name: "backup", title: "Backup" });
        const form = element("form", { method: "post", action: "api/backup", target: "backup" });
        frame.addEventListener("load", () => {
            // The browser saves a successful backup as a download, so the frame loads only for an error.
            const answer = frame.contentDocument?.body?.textContent;
            if (answer)
                tell(refusal(answer));
        });
        const compact = button("Compact…", async () => {
            const upTo = revision;
            if (await confirm("Compact the history?", `Versions of keys before revision ${count(upTo)} are permanently removed on all members.`, "Compact"))
                await carryOut(compact, () => write("compact", { revision: upTo }));
        });
        const backUp = button("Back up…", async () => {
            if (await confirm("Take a backup?", "This member's whole store is downloaded, with all keys, values and history.", "Back up"))
                form.submit();
        });
        return element("section", {}, element("h2", {}, "Maintenance"), element("div", { class: "actions" }, compact, backUp), form, frame);
    }

    if (known)
        update(known);
    return { update };
}

function refusal(answer) {
    try {
        return JSON.parse(answer).error;
    } catch {
        return "The backup failed.";
    }
}

// Rows are updated in place, so that a button keeps the focus.
function updateRows(status, shown, body, rows) {
    for (const member of status.members) {
        if (!rows.has(member.name)) {
            rows.set(member.name, row(shown, shown.map(name => name === "Actions" ? actions(member.number, member.name) : null)));
            body.append(rows.get(member.name));
        }
        const cells = rows.get(member.name).cells;
        describe(member).forEach((content, at) => refill(cells[at], content === null ? [] : [content]));
        const handOver = rows.get(member.name).querySelector("button");
        if (handOver)
            handOver.hidden = !member.mayLead;
    }
    for (const [name, gone] of rows) {
        if (!status.members.some(member => member.name === name)) {
            gone.remove();
            rows.delete(name);
        }
    }
}

function describe(member) {
    const known = (value, text) => value === undefined ? null : text(value);
    return [
        noted(element("b", {}, member.name + (member.isSelf ? " (this one)" : "")), member.address),
        member.zone ? noted(member.role, `zone ${member.zone}`) : member.role,
        element("span", { class: `state ${member.isActive ? "good" : "bad"}` }, member.isActive ? "active" : "unreachable"),
        known(member.lag, lag => lag === 0 ? "none" : `${count(lag)} ${lag === 1 ? "entry" : "entries"}`) ?? "unknown",
        known(member.directoryBytes, bytes => noted(size(bytes), `${size(member.freeBytes)} free`)),
        known(member.flushMilliseconds, time => noted(milliseconds(time), "median")),
        known(member.memoryBytes, size),
    ];
}

function actions(id, name) {
    const lead = button("Make leader…", async () => {
        if (await confirm(`Make member ${name} the leader?`, "The current leader transfers leadership. Writes pause briefly.", "Make leader"))
            await carryOut(lead, () => write("transfer", { member: id }));
    });
    const remove = button("Remove…", async () => {
        const text = "The member leaves the cluster. Removing a voter can reduce the number of failures that the cluster tolerates.";
        if (await confirm(`Remove member ${name}?`, text, "Remove"))
            await carryOut(remove, () => removeMember(id, name));
    }, "danger");
    return element("div", { class: "actions" }, lead, remove);
}

async function removeMember(id, name) {
    try {
        return await write("remove", { member: id });
    } catch (refused) {
        if (!refused.mayBeForced)
            throw refused;
        const text = `${refused.message} If you force it, writes fail until enough voters are back.`;
        return await confirm(`Force the removal of member ${name}?`, text, "Force") ? write("remove", { member: id, force: true }) : null;
    }
}
