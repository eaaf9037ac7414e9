// Mermaid would shrink a diagram to the width of a phone. With its natural size, main.css decides whether it shrinks or scrolls.
const naturalSize = { useMaxWidth: false };

export default {
    // The spacing is narrower than Mermaid's, so that a diagram fits between the sidebars with readable text.
    mermaid: {
        flowchart: { ...naturalSize, nodeSpacing: 35, padding: 10 },
        sequence: { ...naturalSize, actorMargin: 20, width: 110, diagramMarginX: 10 },
        state: naturalSize,
    },

    // DocFX appends "?q=" and the query to the link of a search result, where they become part of the section's anchor.
    start() {
        if (location.hash.includes("?q="))
            history.replaceState(null, "", location.hash.split("?q=")[0]);
    },
};
