// Turns pages and queries into the terms that the search compares.
import SearchableMap from "./minisearch/SearchableMap.js";
import { stemmer } from "./stemmer/index.js";

const stopWords = new Set(("a about am an and any are as at be been but by can could did do does for from had has have how i if in into is it its me "
    + "many much my need of on or our s should so t than that the their then there this to use using want was way we were what when where "
    + "which who why will with would you your").split(" "));

// The words that visitors bring from other systems, and the forms that the stemmer does not join. Each word of a group also finds the others.
const synonymGroups = [
    "node member replica instance", "remove delete", "dead failed crashed", "lock mutex", "kubernetes k8s", "tls ssl mtls https",
    "certificate cert", "authentication auth login", "permission role rbac authorization", "setting configuration config option appsettings",
    "environment env", "expire expiry expiration ttl", "watch subscribe notification", "transaction txn", "recover recovery",
    "deploy deployment", "upgrade update", "rollback downgrade", "metrics monitoring", "benchmark performance throughput",
    "limit maximum max", "directory folder dir", "quorum majority", "console dashboard ui", "tool cli", "erase erasure gdpr purge",
    "container docker", "queue messaging", "job cron recurring", "install installation", "tutorial quickstart", "memory ram oom",
    "transfer move handover", "multi multiple several", "remote external outside", "port listen address", "pagination paging",
    "corrupt damaged", "large big size", "slow latency", "test mock fake", "lose lost loss", "consistency consistent linearizable",
].map(group => group.split(" ").map(stemmer));

const stems = new Map();

export const stem = word => stems.get(word) ?? stems.set(word, stemmer(word)).get(word);

export const synonymsOf = term => synonymGroups.filter(group => group.includes(term)).flat().filter(other => other !== term);

/** Cuts text into tokens. A name such as `--data-dir` or `LockHandle` is one token, which has the words "data" and "dir", or "lock" and "handle". */
export function tokensOf(text) {
    return (text.match(/[\p{L}\p{N}]+(?:[-_][\p{L}\p{N}]+)*/gu) ?? []).flatMap(token => token.split("__")).map(token => ({
        whole: token.replace(/[-_]/g, "").toLowerCase(),
        // The product's name is one word, because its halves would match "Raft" on every page.
        words: token.replaceAll("RaftKv", "Raftkv").replace(/(?<=\p{Ll})(?=\p{Lu})/gu, "-").toLowerCase().split(/[-_]/),
    }));
}

export const isMeaningful = word => !stopWords.has(word);

/** The words of the site, with which typing mistakes are corrected. */
export class Vocabulary {
    #counts = new SearchableMap();
    #terms;

    /** @param counts How often each word occurs. */
    constructor(counts) {
        for (const [word, count] of counts)
            this.#counts.set(word, count);
        this.#terms = new Set([...[...counts.keys()].map(stem), ...synonymGroups.flat()]);
    }

    has(word) {
        return this.#terms.has(stem(word));
    }

    /** Returns the word that was probably meant, or undefined. The last word of a query may be unfinished. */
    correct(word, mayBeUnfinished) {
        if (this.has(word))
            return word;
        // Numbers in a pasted error are values, and very long tokens are hashes or IDs.
        if (/^\d/.test(word) || word.length > 60)
            return undefined;
        const candidates = mayBeUnfinished ? [...this.#counts.atPrefix(word)].map(([other, count]) => ({ other, count, edits: 1 })) : [];
        const editsMax = word.length < 4 ? 0 : word.length < 7 ? 1 : word.length < 14 ? 2 : 3;
        for (const [other, [count, distance]] of this.#counts.fuzzyGet(word, editsMax + 1)) {
            // Two swapped letters are one mistake, but two edits. Mistakes in the first letter are rare.
            const edits = (distance === 2 && sorted(other) === sorted(word) ? 0.9 : distance) + (other[0] === word[0] ? 0 : 0.5);
            if (Math.floor(edits) <= editsMax)
                candidates.push({ other, count, edits });
        }
        return candidates.sort((one, other) => one.edits - other.edits || other.count - one.count)[0]?.other;
    }
}

const sorted = word => [...word].sort().join("");
