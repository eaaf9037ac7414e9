using System.Globalization;

namespace RaftKv.Backups;

/// <summary>The parsed name of an empty marker file, which declares that one backup history replaces another (docs/format.md).</summary>
/// <param name="History">The history that wrote the marker.</param>
/// <param name="Predecessor">The replaced history.</param>
/// <param name="PredecessorHeadId">
/// The ID of the predecessor's last file at that time. A later file shows that both clusters are in use, and voids the marker.
/// </param>
/// <param name="SharedRevision">Revisions above this one may mean different writes in the two histories.</param>
internal sealed record HistoryReplacementMarker(ulong History, ulong Predecessor, long PredecessorHeadId, long SharedRevision)
{
    private static readonly CultureInfo Culture = CultureInfo.InvariantCulture;

    /// <summary>Returns null if the name is not that of a replacement marker.</summary>
    public static HistoryReplacementMarker? Parse(string name) =>
        name.Split('-', '.') is [var historyText, var predecessorText, var headText, var revision, "follows"]
        && ulong.TryParse(historyText, NumberStyles.AllowHexSpecifier, Culture, out ulong history)
        && ulong.TryParse(predecessorText, NumberStyles.AllowHexSpecifier, Culture, out ulong predecessor)
        && long.TryParse(headText, NumberStyles.AllowHexSpecifier, Culture, out long head)
        && long.TryParse(revision, NumberStyles.None, Culture, out long shared)
        && new HistoryReplacementMarker(history, predecessor, head, shared) is var parsed && parsed.ToString() == name
            ? parsed
            : null;

    public override string ToString() => string.Create(Culture, $"{History:x16}-{Predecessor:x16}-{PredecessorHeadId:x12}-{SharedRevision}.follows");
}
