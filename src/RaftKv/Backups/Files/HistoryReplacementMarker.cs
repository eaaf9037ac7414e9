using System.Globalization;

namespace RaftKv.Backups;

/// <summary>The parsed name of an empty marker file, which declares that one backup history replaces another (docs/format.md).</summary>
/// <param name="HistoryId">The history that wrote the marker.</param>
/// <param name="PredecessorHistoryId">The replaced history.</param>
/// <param name="PredecessorHeadId">
/// The ID of the predecessor's last file at that time. A later file shows that both clusters are in use, and voids the marker.
/// </param>
/// <param name="SharedRevision">Revisions above this one may mean different writes in the two histories.</param>
internal sealed record HistoryReplacementMarker(ulong HistoryId, ulong PredecessorHistoryId, long PredecessorHeadId, long SharedRevision)
{
    private static readonly CultureInfo Culture = CultureInfo.InvariantCulture;

    /// <summary>Returns null if the name is not that of a replacement marker.</summary>
    public static HistoryReplacementMarker? Parse(string name) =>
        name.Split('-', '.') is [var historyText, var predecessorText, var headText, var revisionText, "follows"]
        && ulong.TryParse(historyText, NumberStyles.AllowHexSpecifier, Culture, out ulong historyId)
        && ulong.TryParse(predecessorText, NumberStyles.AllowHexSpecifier, Culture, out ulong predecessorHistoryId)
        && long.TryParse(headText, NumberStyles.AllowHexSpecifier, Culture, out long headId)
        && long.TryParse(revisionText, NumberStyles.None, Culture, out long sharedRevision)
        && new HistoryReplacementMarker(historyId, predecessorHistoryId, headId, sharedRevision) is var parsedMarker
        && parsedMarker.ToString() == name
            ? parsedMarker
            : null;

    public override string ToString() =>
        string.Create(Culture, $"{HistoryId:x16}-{PredecessorHistoryId:x16}-{PredecessorHeadId:x12}-{SharedRevision}.follows");
}
