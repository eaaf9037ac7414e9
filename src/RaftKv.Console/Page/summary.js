// The summary: the cluster's health, its problems and the next steps.
import { age, count, element } from "./dom.js";

export const leaderOf = status => status.members.find(member => member.role === "Leader");

// Returns "good", "warning" or "bad". The findings may be slightly older than the rest of the status.
export function stateOf(status) {
    if (status.fault || status.leader === undefined || status.findings.some(finding => finding.isCritical))
        return "bad";
    return status.findings.length > 0 || status.members.some(member => !member.isActive) ? "warning" : "good";
}

export function verdict(status) {
    const state = stateOf(status);
    return element("span", { class: `badge ${state}` }, { good: "Healthy", warning: "Needs attention", bad: "Critical" }[state]);
}

export function findings(status) {
    if (status.findings.length === 0)
        return [];
    return [element("section", { class: "findings" }, element("h2", {}, "Findings"), element("ul", {}, ...status.findings.map(describe)))];
}

function describe(finding) {
    const step = finding.nextStep.split("`").map((part, at) => at % 2 === 1 ? element("code", {}, part) : part);
    return element(
        "li", { "data-check": finding.check },
        element("span", { class: `badge ${finding.isCritical ? "bad" : "warning"}` }, finding.isCritical ? "Critical" : "Warning"),
        element("div", {}, element("p", {}, finding.text), element("p", { class: "step" }, element("b", {}, "Next step: "), ...step)),
        linkOf(finding));
}

function linkOf({ check, subject }) {
    if (subject === undefined)
        return null;
    const href = { job: "#/jobs", partitions: "#/partitions" }[check] ?? `#/queues/${encodeURIComponent(subject)}`;
    return element("a", { href }, `Show the ${check}`);
}

export function tiles(status) {
    const voters = status.members.filter(member => member.role !== "Learner" && member.role !== "Joining");
    const answering = voters.filter(member => member.isActive).length;
    const tolerated = status.leader === undefined ? undefined : status.failuresTolerated;
    return [
        tile("Failures tolerated", tolerated === undefined ? "–" : count(tolerated),
            voters.length === 1 ? "Single voter" : `${answering} of ${voters.length} voters reachable`,
            answering <= voters.length / 2 ? "bad" : tolerated === 0 && voters.length > 1 ? "warning" : null),
        tile("Leader", leaderOf(status) ? `Member ${leaderOf(status).name}` : "None", `Term ${count(status.term)}`, leaderOf(status) ? null : "bad"),
        backup(status.backup),
        tile("Revision", count(status.revision), `History since ${count(Math.max(1, status.compactedRevision))}`),
    ];
}

function backup(last) {
    if (!last)
        return tile("Last backup", "None", "No backups are set up");
    const state = last.isOverdue ? "bad" : last.failure ? "warning" : null;
    const note = last.failure ? "The last attempt failed"
        : last.ageSeconds === undefined ? "The first backup is pending"
        : `Up to revision ${count(last.revision)}`;
    return tile("Last backup", last.ageSeconds === undefined ? "None yet" : `${age(last.ageSeconds)} ago`, note, state);
}

function tile(name, value, note, state = null) {
    return element("div", {}, element("dt", {}, name), element("dd", { class: state }, value), element("dd", { class: "note" }, note));
}
