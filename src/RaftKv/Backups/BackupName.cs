using System.Globalization;

namespace RaftKv.Backups;

/// <summary>What the name of a backup's file says (docs/format.md). A restore is planned from names alone.</summary>
/// <param name="History">The cluster that wrote it. The upper half is inherited by clusters that are restored from it.</param>
/// <param name="Time">When its content was read, in whole milliseconds, by the leader's wall clock.</param>
/// <param name="From">Changes: the revision after which they begin. 0 for a full backup.</param>
/// <param name="Revision">The last revision in it.</param>
/// <param name="Id">Drawn for each file of changes. A full backup has that of the first changes that reach beyond it.</param>
/// <param name="Parent">Changes: the file that they follow; 0 when they follow their full backup alone.</param>
internal sealed record BackupName(ulong History, DateTimeOffset Time, long From, long Revision, long Id, long Parent)
{
    public const long IdMask = 0xFFFF_FFFF_FFFF;

    private const int GenerationShift = 28;
    private const string TimeFormat = "yyyyMMdd'T'HHmmssfff'Z'";

    private static readonly CultureInfo Plain = CultureInfo.InvariantCulture;

    /// <summary>Times that go back by less than this are taken for a harmless difference between clocks.</summary>
    public static TimeSpan SkewMax { get; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Of a full backup: a number that rises with each planned one, or 0 if it was unplanned. Earlier builds drew odd ids, and each of their full
    /// backups counts as a negative generation of its own.
    /// </summary>
    public long Generation => Id % 2 == 0 ? Id >> GenerationShift : -Id;

    public bool IsFull => From == 0;

    /// <summary>The name as a target takes it.</summary>
    public static implicit operator string(BackupName name) => name.ToString();

    /// <summary>Null for a name that is no backup's.</summary>
    public static BackupName? Parse(string name)
    {
        string[] parts = name.Split('-', '.') switch
        {
            [var history, var when, var revision, var id, "full"] => [history, when, "0", revision, id, "0"],
            [_, _, _, _, _, _, "changes"] changes => changes,
            _ => [],
        };
        return parts.Length > 0
            && ulong.TryParse(parts[0], NumberStyles.AllowHexSpecifier, Plain, out ulong of)
            && DateTimeOffset.TryParseExact(parts[1], TimeFormat, Plain, DateTimeStyles.AssumeUniversal, out DateTimeOffset time)
            && long.TryParse(parts[2], NumberStyles.None, Plain, out long from)
            && long.TryParse(parts[3], NumberStyles.None, Plain, out long to)
            && long.TryParse(parts[4], NumberStyles.AllowHexSpecifier, Plain, out long own)
            && long.TryParse(parts[5], NumberStyles.AllowHexSpecifier, Plain, out long parent)
            && new BackupName(of, time, from, to, own, parent) is var read && read.ToString() == name && from <= to
            ? read
            : null;
    }

    public static long NextGeneration(long generation) => (generation % (IdMask >> GenerationShift)) + 1;

    /// <summary>An even id that is not 0.</summary>
    public static long FullId(long generation, long random) => (generation << GenerationShift) | (random & ((1L << GenerationShift) - 4)) | 2;

    public static string Describe(ulong history) => history.ToString("x16", Plain);

    public static string Describe(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", Plain);

    public override string ToString()
    {
        string start = $"{Describe(History)}-{Time.UtcDateTime.ToString(TimeFormat, Plain)}";
        return IsFull
            ? string.Create(Plain, $"{start}-{Revision}-{Id:x12}.full")
            : string.Create(Plain, $"{start}-{From}-{Revision}-{Id:x12}-{Parent:x12}.changes");
    }
}
