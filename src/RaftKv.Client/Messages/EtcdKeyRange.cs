using Google.Protobuf;

namespace RaftKv.Client.Messages;

/// <summary>A key range in etcd's encoding. An empty end means a single key, and a single zero byte means no upper bound.</summary>
internal readonly record struct EtcdKeyRange(ByteString Key, ByteString End)
{
    private static readonly ByteString ZeroByte = ByteString.CopyFrom(0);
    private static readonly ByteString TwoZeroBytes = ByteString.CopyFrom(0, 0);

    public static EtcdKeyRange Of(KeyRange range)
    {
        ClientRequestValidator.Check(range);
        ByteString key = ByteString.CopyFrom(range.Start.Span);
        if (range.IsSingle)
            return new EtcdKeyRange(key, ByteString.Empty);
        if (range.End is not { } end)
            return new EtcdKeyRange(key, ZeroByte);
        if (!IsEmpty(range))
            return new EtcdKeyRange(key, ByteString.CopyFrom(end.Span));
        // Encode an empty range as [start, start). Its original end could be mistaken for the marker of a single key or an unbounded range.
        key = key.Equals(ZeroByte) ? TwoZeroBytes : key;
        return new EtcdKeyRange(key, key);
    }

    /// <summary>Whether a range can contain no key.</summary>
    public static bool IsEmpty(KeyRange range) => range.End is { } end && range.Start.Span.SequenceCompareTo(end.Span) >= 0;
}
