// The pages of one group of a queue, and of one item.
import { count, data, element, noted, table } from "./dom.js";
import { read } from "./calls.js";
import { action, actions, badge, loader, quiet, time } from "./work.js";

const link = (text, name, query = {}) => element("a", { href: `#/queues/${encodeURIComponent(name)}?${new URLSearchParams(query)}` }, text);
const capitalized = text => text[0].toUpperCase() + text.slice(1);

export const groupLink = (name, group) => link(group, name, { group });

export const itemLink = (name, id) => link(id, name, { item: id });

export function groupOrItemView(main, name, query, mayWrite) {
    const [group, id] = [query.get("group"), query.get("item")];
    const section = element("section", { class: "work" });
    main.append(element("h1", {}, id ? "Item" : "Group"), element("p", { class: "data" }, link(name, name), `: ${id ?? group}`), section);
    const update = loader(section, async () => id
        ? [element("p", {}, data(await read("queue/value", { name, id })))]
        : describeGroup(name, group, await read("queue/group", { name, group, after: query.get("after") }), mayWrite));
    update();
    // A value never changes, and can be large.
    return id ? {} : { update };
}

function describeGroup(name, group, { state, depth, skippedItems, items, next }, mayWrite) {
    const rows = items.map(item => [
        noted(data(item.value), itemLink(name, item.id)), noted(capitalized(item.state), item.dueTime && `due ${time(item.dueTime)}`),
        count(item.attempts), item.reason,
    ]);
    const question = ["Purge the group?", `All items of the group ${group} are deleted permanently. A running handler is canceled.`];
    return [
        element(
            "p", {}, badge(capitalized(state), state === "blocked" ? "bad" : "good"),
            ` Depth: ${count(depth)}. Dead letters that it has skipped: ${count(skippedItems)}.`),
        mayWrite && depth + skippedItems > 0 && actions(action("Purge", "queue-purge", { name, group }, question, "danger")),
        rows.length === 0 ? quiet("No items.") : table(["Item", "State", "Attempts", "Reason"], rows),
        next && element("p", {}, link("Next page", name, { group, after: next })),
    ];
}
