using System.Globalization;
using System.Text;

namespace RaftKv.Backups;

/// <summary>
/// The parsed name of an empty marker file, which declares that a restored cluster has saved backups while its restore settings still chose an
/// earlier state (docs/format.md). <see cref="ContinuedRestoreDetector"/> reads it.
/// </summary>
/// <param name="HistoryId">The history of the restored cluster.</param>
/// <param name="SettingsDigest">The result of <see cref="DigestOf"/>.</param>
internal sealed record ContinuedRestoreMarker(ulong HistoryId, uint SettingsDigest)
{
    private static readonly CultureInfo Culture = CultureInfo.InvariantCulture;

    /// <summary>Identifies the settings that choose the state to restore. Null if they choose the newest one, and in a drill.</summary>
    public static uint? DigestOf(KeyValueStoreOptions options) =>
        options is { MayBeRestoreDrill: false, Restore: { } restore and not { Revision: 0, Time: null, History: null or "" } }
            ? Crc32C.Compute(Encoding.UTF8.GetBytes(string.Create(Culture, $"{restore.Revision} {restore.Time?.UtcTicks} {restore.History}")))
            : null;

    /// <summary>Returns null if the name is not that of such a marker.</summary>
    public static ContinuedRestoreMarker? Parse(string name) =>
        name.Split('-', '.') is [var historyText, var digestText, "restored"]
        && ulong.TryParse(historyText, NumberStyles.AllowHexSpecifier, Culture, out ulong historyId)
        && uint.TryParse(digestText, NumberStyles.AllowHexSpecifier, Culture, out uint digest)
            ? new ContinuedRestoreMarker(historyId, digest)
            : null;

    public override string ToString() => string.Create(Culture, $"{HistoryId:x16}-{SettingsDigest:x8}.restored");
}
