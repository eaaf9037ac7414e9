import { count, element, noted, table } from "./dom.js";
import { read } from "./calls.js";
import { action, actions, badge, loader, quiet } from "./work.js";

export function partitionsView(main, _, status) {
    const list = element("section", { class: "work" });
    main.append(element("h1", {}, "Partitions"), list);
    const load = loader(list, async () => {
        const { sets, hasMore } = await read("partitions");
        return [
            sets.length === 0 && quiet("No replica has partitions."),
            ...sets.flatMap(set => describe(set, status?.mayWrite)),
            hasMore && quiet("More sets are not listed."),
        ];
    });
    load();
    return { update: load };
}

const states = {
    paused: () => noted(badge("Paused", "warning"), "No partition starts until the set is resumed."),
    disagreeing: set => noted(badge("Counts differ", "bad"), `Only the replicas with ${count(set.count)} partitions run them.`),
    failing: set => noted(badge("Failing", "bad"), `${count(set.failing)} of ${count(set.count)} partitions`),
    moving: set => noted(badge("Moving", "warning"), `${count(set.unowned)} of ${count(set.count)} partitions have no owner`),
    running: set => noted(badge("Running", "good"), `partitions: ${count(set.count)}`),
};

function describe(set, mayWrite) {
    const { name } = set;
    const pause = [`Pause ${name}?`, "The methods of all its partitions are canceled."];
    return [
        element("h2", {}, name),
        states[set.status](set),
        mayWrite && actions(set.isPaused ? action("Resume", "partitions-resume", { name }) : action("Pause", "partitions-pause", { name }, pause)),
        set.replicas.length > 0 && table(["Replica", "Owned", "Partitions"], set.replicas.map(replica => [
            noted(replica.replica, !replica.isRegistered ? "stopping or unresponsive" : replica.count !== set.count && "standing by"),
            `${count(replica.owned)} of ${count(replica.count)}`,
            replica.partitions || "none",
        ])),
        set.failing > 0 && failures(set, mayWrite),
        set.failing > set.failures.length && quiet("More failing partitions are not listed."),
    ];
}

function failures({ name, failures }, mayWrite) {
    const restart = index => action("Restart", "partitions-restart", { name, id: `${index}` },
        [`Restart partition ${index} of ${name}?`, "Its method is canceled, and starts again without a delay."]);
    return table(["Failing partition", "Last error", ...mayWrite ? ["Actions"] : []], failures.map(failure => [
        noted(`${failure.index}`, `on ${failure.replica}`),
        noted(failure.error, `failures: ${count(failure.failures)}`),
        ...mayWrite ? [actions(restart(failure.index))] : [],
    ]));
}
