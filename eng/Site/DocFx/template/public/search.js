// Finds the best section of each page. MiniSearch scores each term with BM25, both in the sections and in the whole pages.
import MiniSearch from "./minisearch/index.js";
import { isMeaningful, stem, synonymsOf, tokensOf, Vocabulary } from "./search-words.js";

// A visitor usually wants the manual. The other pages come first only if they match much better.
const kindWeights = { manual: 1, api: 0.45, contributors: 0.35 };

// How much a term counts in each field. The names are what the rows of a table define.
const sectionFields = { title: 1, heading: 2, names: 1, text: 1 };
const pageFields = { title: 3, topics: 1.5, headings: 1, text: 2 };

const synonymWeight = 0.6;
const subjectWeight = 1.6;
const repetitionWeight = 0.5;
const resultsMax = 50;
const excerptLength = 260;

export class Search {
    #pages;
    #sections = [];
    #pageIndex = newIndex(pageFields, 0.3);
    #sectionIndex = newIndex(sectionFields, 0.4);
    #vocabulary;

    /** @param pages The contents of index.json. */
    constructor(pages) {
        this.#pages = pages;
        const counts = new Map();
        pages.forEach((page, pageId) => {
            const title = analyze(page.kind === "api" ? typeNameOf(page) : `${page.title} ${page.label}`, counts).terms;
            const headings = [], texts = [], isManual = page.kind === "manual";
            for (const section of page.sections) {
                const heading = analyze(section.heading, counts), text = analyze(section.text, counts);
                const names = section.names.map(name => analyze(name, counts));
                const subjects = new Set(isManual ? [heading, ...names].map(({ phrase }) => phrase) : []);
                const phrases = ` ${heading.phrase} | ${text.phrase} `;
                const id = this.#sections.push({ ...section, pageId, title, isManual, subjects, phrases }) - 1;
                this.#sectionIndex.add({ id, title, heading: heading.terms, names: names.map(({ terms }) => terms).join(" "), text: text.terms });
                headings.push(heading.terms);
                texts.push(text.terms);
            }
            const topics = analyze(page.topics, counts).terms;
            this.#pageIndex.add({ id: pageId, title, topics, headings: headings.join(" "), text: texts.join(" ") });
        });
        this.#vocabulary = new Vocabulary(counts);
    }

    /** Returns the results in the form that DocFX's template shows, the best one first. */
    find(query) {
        // The manual writes the keys of settings without their common prefix. The prefix still shows that a setting is meant.
        const unprefixed = query.replace(/RaftKv(?::|__)(?=\w)/gi, ""), tokens = tokensOf(withoutValues(unprefixed));
        const { words, names } = this.#parse(tokens);
        const terms = [...new Set([...words, ...names, ...unprefixed === query ? [] : [stem("settings")]])];
        const pageScores = scoresOf(this.#pageIndex, terms);
        const best = new Map();
        for (const [id, sectionScore] of scoresOf(this.#sectionIndex, terms)) {
            const section = this.#sections[id], page = this.#pages[section.pageId];
            const score = (sectionScore + pageScores.get(section.pageId)) * phraseFactor(section, words) * kindWeights[page.kind];
            if (score > (best.get(page)?.score ?? 0))
                best.set(page, { page, section, score });
        }
        // The exact name of a type asks for its reference. A single word such as "transaction" does not.
        const isAskedFor = ({ page }) => page.kind === "api" && tokens.length === 1 && stem(tokensOf(typeNameOf(page))[0].whole) === names[0];
        const byRank = (one, other) => isAskedFor(other) - isAskedFor(one) || other.score - one.score;
        const results = [...best.values()].sort(byRank);
        // Many types have members of the same name. Only the best page of each other kind competes fully with the manual.
        for (const kind of ["api", "contributors"]) {
            for (const result of results.filter(({ page }) => page.kind === kind).slice(1))
                result.score *= repetitionWeight;
        }
        return results.sort(byRank).slice(0, resultsMax).map(result => hitOf(result, words));
    }

    // Returns the corrected terms of the query's words, in their order, and those of the names that consist of several words.
    #parse(tokens) {
        const words = [], names = [];
        for (const [at, token] of tokens.entries()) {
            const isLast = at === tokens.length - 1;
            if (token.words.length > 1)
                names.push(this.#vocabulary.correct(token.whole, isLast));
            words.push(...token.words.filter(isMeaningful).map(word => this.#vocabulary.correct(word, isLast)));
            // "election timeout" also finds ElectionTimeout, and "back up" finds "backup".
            if (!isLast && isMeaningful(token.whole) && this.#vocabulary.has(token.whole + tokens[at + 1].whole))
                names.push(token.whole + tokens[at + 1].whole);
        }
        return { words: words.filter(Boolean).map(stem), names: names.filter(Boolean).map(stem) };
    }
}

// The fields arrive as terms that are separated by spaces, so that both indexes share one analysis.
const newIndex = (boost, lengthPenalty) => new MiniSearch({
    fields: Object.keys(boost),
    tokenize: terms => terms.split(" "),
    processTerm: term => term,
    searchOptions: { boost, bm25: { k: 1.2, b: lengthPenalty, d: 0.3 } },
});

// A pasted error has the exception's type, paths and addresses, which the manual does not quote. A query of nothing else keeps them.
function withoutValues(query) {
    const rest = query.replace(/[\w.]*Exception:|\S*[\\/]\S+[\\/]\S*|'\S*\/\S*'|\d+(?:\.\d+){3}(?::\d+)?/g, " ");
    return tokensOf(rest).length > 0 ? rest : query;
}

// The title of an API page begins with the kind of its type, as in "Class LockHandle".
const typeNameOf = page => page.title.replace(/^\w+ /, "");

// Returns all terms of a text, and the phrase of its words alone. Adds the words to the counts.
function analyze(text, counts) {
    const words = [], names = [];
    for (const token of tokensOf(text)) {
        words.push(...token.words.filter(isMeaningful));
        if (token.words.length > 1)
            names.push(token.whole);
    }
    for (const word of [...words, ...names])
        counts.set(word, (counts.get(word) ?? 0) + 1);
    const phrase = words.map(stem).join(" ");
    return { phrase, terms: [phrase, ...names.map(stem)].join(" ") };
}

// No term is required, but a document loses the share of the terms that it lacks. A term counts once, with the best of its synonyms.
function scoresOf(index, terms) {
    const totals = new Map();
    for (const term of terms) {
        const scores = new Map(index.search(term).map(({ id, score }) => [id, score]));
        for (const { id, score } of synonymsOf(term).flatMap(synonym => index.search(synonym)))
            scores.set(id, Math.max(scores.get(id) ?? 0, score * synonymWeight));
        for (const [id, score] of scores) {
            const { sum, count } = totals.get(id) ?? { sum: 0, count: 0 };
            totals.set(id, { sum: sum + score, count: count + 1 });
        }
    }
    return new Map([...totals].map(([id, { sum, count }]) => [id, sum * count / terms.length]));
}

// Rewards the words that are neighbors in both the query and the section, so that a pasted error finds the section that quotes it.
// A query that is part of the page's title, a whole heading, or all that a row defines, gains more.
function phraseFactor(section, words) {
    const pairs = words.slice(1).filter((word, at) => section.phrases.includes(` ${words[at]} ${word} `)).length;
    const phrase = words.join(" "), isSubject = section.subjects.has(phrase) || section.isManual && ` ${section.title} `.includes(` ${phrase} `);
    return (1 + pairs * pairs / Math.max(words.length, 3)) * (isSubject ? subjectWeight : 1);
}

function hitOf({ page, section }, words) {
    const isTop = section.anchor === page.sections[0].anchor;
    const title = isTop ? page.title : `${page.title} › ${section.heading}`;
    return {
        href: isTop ? page.href : `${page.href}#${section.anchor}`,
        title: page.kind === "contributors" ? `${title} (for contributors)` : title,
        summary: excerptOf(section.text, words),
    };
}

// Begins at the sentence that has the most words of the query.
function excerptOf(text, words) {
    const sentences = text.split(/(?<=[.?]) /);
    const matches = sentences.map(sentence => new Set(tokensOf(sentence).flatMap(token => token.words).map(stem)).intersection(new Set(words)).size);
    return sentences.slice(matches.indexOf(Math.max(...matches))).join(" ").slice(0, excerptLength);
}
