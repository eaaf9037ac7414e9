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
        ReadOnlySpan<byte> leaseIdText = LastPathSegment(key);
        if (leaseId == 0)
            return false;
        if (long.TryParse(leaseIdText, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long parsedLeaseId)
            && parsedLeaseId == leaseId)
            return true;
        return TryParseSignedHex(leaseIdText, out parsedLeaseId) && parsedLeaseId == leaseId;
    }

    /// <summary>Whether a key could be a contender's key, judging only by its name.</summary>
    public static bool HasLockKeyName(KeyValue pair) =>
        TryParseSignedHex(LastPathSegment(pair.Key.Span), out _)
        || long.TryParse(LastPathSegment(pair.Key.Span), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out _);

    private static ReadOnlySpan<byte> LastPathSegment(ReadOnlySpan<byte> key) => key[(key.LastIndexOf((byte)'/') + 1)..];

    private static bool TryParseSignedHex(ReadOnlySpan<byte> leaseIdText, out long parsedLeaseId)
    {
        bool isNegative = leaseIdText.StartsWith((byte)'-');
        bool isParsed = long.TryParse(
            leaseIdText[(isNegative ? 1 : 0)..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out parsedLeaseId);
        parsedLeaseId = isNegative ? unchecked(-parsedLeaseId) : parsedLeaseId;
        return isParsed;
    }
}
