// Decides for all pages whether their data is current. A stale page gets a banner with the age and the cause, and loses its green.
import { age, element } from "./dom.js";

export const staleAfterSeconds = 5;

// Unlike performance.now(), this clock also runs while the computer sleeps.
export const now = () => Date.now() / 1000;

let answeredAt, confirmedAt, readAt, cause;

// Takes the member's verdict on its own copy of the store.
export function noteStatus({ ageSeconds, staleReason }) {
    answeredAt = now();
    confirmedAt = ageSeconds === undefined ? undefined : answeredAt - ageSeconds;
    cause = staleReason;
    markFreshness();
}

export function noteFailure(message) {
    cause = message;
    markFreshness();
}

// A page that does not refresh itself is as old as its last read.
export function noteRead() {
    readAt = now();
}

export function forgetReads() {
    readAt = undefined;
}

export const isKnownStale = () => cause !== undefined;

// Shows one of two texts, depending on whether the page is current.
export const eitherText = (current, stale) => [element("span", { class: "if-current" }, current), element("span", { class: "if-stale" }, stale)];

export function markFreshness() {
    const reason = cause ?? (now() - answeredAt > staleAfterSeconds ? "The application has not responded yet." : undefined);
    const banner = document.getElementById("stale");
    document.body.classList.toggle("stale", reason !== undefined);
    banner.hidden = reason === undefined;
    if (banner.hidden)
        return;
    const seconds = now() - Math.min(confirmedAt, readAt ?? Infinity);
    const extent = confirmedAt === undefined ? "the age of this data is unknown" : `this data may be ${age(seconds)} old`;
    banner.textContent = `Stale: ${extent}. ${reason}`;
}
