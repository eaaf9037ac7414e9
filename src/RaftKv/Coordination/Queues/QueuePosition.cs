using System.Globalization;

namespace RaftKv.Coordination;

/// <summary>An item's place in the order of commits.</summary>
/// <param name="Revision">The revision that has added the item.</param>
/// <param name="Index">Orders the items of that revision. Items with the same index follow their IDs.</param>
internal readonly record struct QueuePosition(long Revision, int Index)
{
    /// <summary>The position as one number. Two items of a group never have the same position.</summary>
    public long SequenceNumber => (Revision * (PreparedQueueItem.IndexMax + 1L)) + Index;

    public static int Compare(QueuePosition left, QueuePosition right) =>
        left.Revision == right.Revision ? left.Index.CompareTo(right.Index) : left.Revision.CompareTo(right.Revision);

    public static byte[] EncodeIndex(int index) => KeyRange.ToUtf8(index.ToString(CultureInfo.InvariantCulture));

    /// <summary>Treats a missing or damaged index as 0, so that it does not block the queue.</summary>
    public static int DecodeIndex(KeyValue? pair) =>
        pair is not null && ushort.TryParse(pair.Value.Span, NumberStyles.None, CultureInfo.InvariantCulture, out ushort index) ? index : 0;
}
