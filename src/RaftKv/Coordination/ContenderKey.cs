using System.Globalization;

namespace RaftKv;

/// <summary>
/// The key of one who holds or wants a lock: <c>name/lease</c>, attached to that lease. Any other key below the name is somebody's data.
/// </summary>
internal static class ContenderKey
{
    /// <summary>Whether a key ends with the id of the lease that it is attached to.</summary>
    /// <remarks>etcd's own clients write the id in hexadecimal digits, as Go does with a sign. Some others write it in decimal digits.</remarks>
    public static bool Is(KeyValue pair)
    {
        ReadOnlySpan<byte> id = LastPart(pair);
        if (pair.Lease == 0)
            return false;
        if (long.TryParse(id, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out long number) && number == pair.Lease)
            return true;
        return TryReadHexadecimal(id, out number) && number == pair.Lease;
    }

    /// <summary>Whether a key could be one, by its name alone.</summary>
    public static bool CouldBe(KeyValue pair) =>
        TryReadHexadecimal(LastPart(pair), out _)
        || long.TryParse(LastPart(pair), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out _);

    private static ReadOnlySpan<byte> LastPart(KeyValue pair) => pair.Key.Span[(pair.Key.Span.LastIndexOf((byte)'/') + 1)..];

    private static bool TryReadHexadecimal(ReadOnlySpan<byte> id, out long number)
    {
        bool isNegative = id.StartsWith((byte)'-');
        bool isRead = long.TryParse(id[(isNegative ? 1 : 0)..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out number);
        number = isNegative ? unchecked(-number) : number;
        return isRead;
    }
}
