using System.Globalization;

namespace RaftKv.Leases;

/// <summary>The keys that a holder expects on its lease: so many, with create revisions in a range. The default expects none.</summary>
/// <remarks>
/// A decorator may rename keys, so they are identified by their create revisions. The size of a renewal does not grow with their number.
/// </remarks>
internal readonly record struct HeldKeys(long FirstRevision, long LastRevision, int Count)
{
    /// <summary>The largest count. It takes two bytes, so that a full batch of renewals fits a datagram.</summary>
    public const int CountMax = 16_383;

    /// <summary>Reads the text of <see cref="ToString"/>. Returns null for any other.</summary>
    public static HeldKeys? Parse(string text) =>
        Array.ConvertAll(text.Split(' '), static part => long.TryParse(part, NumberStyles.None, CultureInfo.InvariantCulture, out long n) ? n : -1)
            is [> 0 and var first, var last, > 0 and <= CountMax and var count] && last >= first
            ? new HeldKeys(first, last, (int)count)
            : null;

    public bool Includes(long createRevision) => createRevision >= FirstRevision && createRevision <= LastRevision;

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{FirstRevision} {LastRevision} {Count}");
}
