using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>The key among a queue's items that stands for the first item of a group. It is vacant if that item is gone.</summary>
/// <param name="Position">The item's position.</param>
/// <param name="IsDetached">Whether the group has continued without the item, because it was a dead letter.</param>
/// <param name="CreateRevision">The revision at which the item got the ticket, and so began to wait for its turn.</param>
/// <param name="ModRevision">The revision at which the ticket was written.</param>
internal sealed record GroupTicket(QueuePosition Position, bool IsDetached, long CreateRevision, long ModRevision)
{
    private const string DetachedMarker = "detached";

    /// <summary>Returns null for a vacant ticket.</summary>
    public static GroupTicket? Decode(KeyValue pair) =>
        pair.LenientValueText.Split(' ') is [var revisionText, var indexText, .. var markers]
            && long.TryParse(revisionText, NumberStyles.None, CultureInfo.InvariantCulture, out long revision)
            && int.TryParse(indexText, NumberStyles.None, CultureInfo.InvariantCulture, out int index)
            ? new(
                new QueuePosition(revision == 0 ? pair.CreateRevision : revision, index), markers is [DetachedMarker], pair.CreateRevision,
                pair.ModRevision)
            : null;

    /// <param name="position">The position. A producer passes the revision 0, which means that of its commit.</param>
    /// <param name="isDetached">Whether the group continues without the item.</param>
    public static byte[] Encode(QueuePosition position, bool isDetached = false) => KeyRange.ToUtf8(
        string.Create(CultureInfo.InvariantCulture, $"{position.Revision} {position.Index}{(isDetached ? " " + DetachedMarker : "")}"));
}
