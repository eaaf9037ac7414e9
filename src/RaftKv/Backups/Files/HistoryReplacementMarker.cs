using System.Globalization;

namespace RaftKv.Backups;

/// <summary>The parsed name of an empty marker file, which declares that one backup history replaces another (docs/format.md).</summary>
/// <param name="HistoryId">The history that wrote the marker.</param>
/// <param name="PredecessorHistoryId">The replaced history.</param>
/// <param name="PredecessorLastFileId">
/// The ID of the predecessor's last file at that time. A later file shows that both clusters are in use, and voids the marker.
/// </param>
/// <param name="LastSharedRevision">Revisions above this one may mean different writes in the two histories.</param>
internal sealed record HistoryReplacementMarker(ulong HistoryId, ulong PredecessorHistoryId, long PredecessorLastFileId, long LastSharedRevision)
{
    private static readonly CultureInfo Culture = CultureInfo.InvariantCulture;

    /// <summary>Returns null if the name is not that of a replacement marker.</summary>
    public static HistoryReplacementMarker? Parse(string name) =>
        name.Split('-', '.') is [var historyText, var predecessorText, var lastFileIdText, var revisionText, "follows"]
        && ulong.TryParse(historyText, NumberStyles.AllowHexSpecifier, Culture, out ulong historyId)
        && ulong.TryParse(predecessorText, NumberStyles.AllowHexSpecifier, Culture, out ulong predecessorHistoryId)
        && long.TryParse(lastFileIdText, NumberStyles.AllowHexSpecifier, Culture, out long lastFileId)
        && long.TryParse(revisionText, NumberStyles.None, Culture, out long lastSharedRevision)
        && new HistoryReplacementMarker(historyId, predecessorHistoryId, lastFileId, lastSharedRevision) is var parsedMarker
        && parsedMarker.ToString() == name
            ? parsedMarker
            : null;

    public override string ToString() =>
        string.Create(Culture, $"{HistoryId:x16}-{PredecessorHistoryId:x16}-{PredecessorLastFileId:x12}-{LastSharedRevision}.follows");
}
