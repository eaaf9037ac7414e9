using System.Globalization;

namespace RaftKv;

/// <summary>
/// The key of a lock's holder or waiter: <c>name/lease</c>, attached to that lease. Other keys under the name are application data.
/// </summary>
internal static class LockKeyMatcher
{
    /// <summary>Whether a key ends with the ID of the lease that it is attached to.</summary>
    /// <remarks>etcd's own clients write the ID in Go's signed hexadecimal. Some other clients write it in decimal.</remarks>
    public static bool Matches(KeyValue pair) => Matches(pair.Key.Span, pair.Lease);

    /// <inheritdoc cref="Matches(KeyValue)"/>
    public static bool Matches(ReadOnlySpan<byte> key, long leaseId)
    {
        ReadOnlySpan<byte> id = LastPathSegment(key);
        if (leaseId == 0)
            return false;
        if (long.TryParse(id, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number) && number == leaseId)
            return true;
        return TryReadHexadecimal(id, out number) && number == leaseId;
    }

    /// <summary>Whether a key could be a contender's key, judging only by its name.</summary>
    public static bool HasLockKeyName(KeyValue pair) =>
        TryReadHexadecimal(LastPathSegment(pair.Key.Span), out _)
        || long.TryParse(LastPathSegment(pair.Key.Span), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out _);

    private static ReadOnlySpan<byte> LastPathSegment(ReadOnlySpan<byte> key) => key[(key.LastIndexOf((byte)'/') + 1)..];

    private static bool TryReadHexadecimal(ReadOnlySpan<byte> id, out long number)
    {
        bool isNegative = id.StartsWith((byte)'-');
        bool isParsed = long.TryParse(id[(isNegative ? 1 : 0)..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out number);
        number = isNegative ? unchecked(-number) : number;
        return isParsed;
    }
}
