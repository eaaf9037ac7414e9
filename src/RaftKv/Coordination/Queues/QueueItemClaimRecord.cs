using System.Globalization;
using System.Text;
using RaftKv.Commands;

namespace RaftKv.Coordination;

/// <summary>The value of a claim: why an item is not ready, and for how long. The claims of earlier releases are empty, and have no times.</summary>
/// <param name="State">The item's state.</param>
/// <param name="StateEnteredAt">When the item entered the state, by the writer's clock.</param>
/// <param name="DueOrOverdueAt">When a delayed item is due, or when a running attempt is overdue.</param>
/// <param name="ReplicaOrDateMarker">The replica that runs the item, or a marker for the kind of delay.</param>
internal readonly record struct QueueItemClaimRecord(
    QueueItemState State, DateTimeOffset? StateEnteredAt, DateTimeOffset? DueOrOverdueAt = null, string? ReplicaOrDateMarker = null)
{
    /// <summary>Marks a delay for which the producer has given a date instead of a duration.</summary>
    public const string AbsoluteDateMarker = "date";

    /// <summary>Marks a duration that counts from the commit of the producer's transaction, so that the stored due time may be too early.</summary>
    public const string FromCommitMarker = "commit";

    /// <summary>Marks the delay of a requeued dead letter, and is followed by its sequence number. Later letters of its group wait for it.</summary>
    public const string DetachedMarkerPrefix = "detached-";

    private static readonly string[] StateNames = ["running", "delayed", "dead"];

    /// <summary>The revision at which a stored claim was written.</summary>
    public long Revision { get; init; }

    public static QueueItemClaimRecord Decode(KeyValue claim) => DecodeValue(claim) with { Revision = claim.ModRevision };

    // A scan decodes every claim of a queue, so the fields are not copied.
    private static QueueItemClaimRecord DecodeValue(KeyValue claim)
    {
        // Only a long name of a replica does not fit.
        Span<char> buffer = stackalloc char[128];
        ReadOnlySpan<char> text = Encoding.UTF8.TryGetChars(claim.Value.Span, buffer, out int length) ? buffer[..length] : claim.LenientValueText;
        Span<Range> fields = stackalloc Range[4];
        if (text.Split(fields, ' ') == fields.Length)
        {
            for (int state = 0; state < StateNames.Length; state++)
            {
                if (text[fields[0]].SequenceEqual(StateNames[state]))
                    return new((QueueItemState)state, ParseUnixMillis(text[fields[1]]), ParseUnixMillis(text[fields[2]]), text[fields[3]].ToString());
            }
        }
        return new(
            claim.Lease == 0 ? QueueItemState.Dead : TtlLeaseIdRange.Contains(claim.Lease) ? QueueItemState.Delayed : QueueItemState.Running,
            StateEnteredAt: null);
    }

    public static DateTimeOffset? ParseUnixMillis(ReadOnlySpan<char> millisText) =>
        long.TryParse(millisText, NumberStyles.None, CultureInfo.InvariantCulture, out long unixMillis)
            && unixMillis <= QueueItemIdCodec.DueTimeMillisMax
            ? DateTimeOffset.FromUnixTimeMilliseconds(unixMillis)
            : null;

    public byte[] Encode() => KeyRange.ToUtf8(string.Create(
        CultureInfo.InvariantCulture,
        $"{StateNames[(int)State]} {StateEnteredAt?.ToUnixTimeMilliseconds()} {DueOrOverdueAt?.ToUnixTimeMilliseconds()} {ReplicaOrDateMarker}"));
}
