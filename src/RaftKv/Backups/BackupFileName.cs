using System.Globalization;

namespace RaftKv.Backups;

/// <summary>The parsed name of a backup file (docs/format.md). A restore is planned from file names alone.</summary>
/// <param name="HistoryId">The ID of the backup history, which identifies the writing cluster. A restored cluster inherits the upper 32 bits.</param>
/// <param name="CapturedAt">When the content was read, in whole milliseconds on the leader's wall clock.</param>
/// <param name="FromRevision">For a change file, the revision after which its changes begin. 0 for a full backup.</param>
/// <param name="Revision">The last revision in the file.</param>
/// <param name="Id">
/// The file's ID, which is random apart from the generation bits of a full backup. A full backup shares its ID with the first change file that
/// follows it.
/// </param>
/// <param name="ParentId">For a change file, the ID of the previous change file, or 0 if only a full backup precedes it.</param>
internal sealed record BackupFileName(ulong HistoryId, DateTimeOffset CapturedAt, long FromRevision, long Revision, long Id, long ParentId)
{
    public const long IdMask = 0xFFFF_FFFF_FFFF;

    private const int GenerationShift = 28;
    private const string TimeFormat = "yyyyMMdd'T'HHmmssfff'Z'";

    private static readonly CultureInfo Culture = CultureInfo.InvariantCulture;

    /// <summary>A timestamp that goes back by less than this is treated as harmless clock skew.</summary>
    public static TimeSpan ClockSkewMax { get; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The sequence number of a scheduled full backup, or 0 for an unscheduled one. Earlier builds used odd IDs. Each of their full backups gets a
    /// distinct negative generation.
    /// </summary>
    public long FullBackupGeneration => Id % 2 == 0 ? Id >> GenerationShift : -Id;

    public bool IsFullBackup => FromRevision == 0;

    /// <summary>Converts to the file name in the backup target.</summary>
    public static implicit operator string(BackupFileName name) => name.ToString();

    /// <summary>Returns null if the name is not that of a backup file.</summary>
    public static BackupFileName? Parse(string name)
    {
        string[] parts = name.Split('-', '.') switch
        {
            [var historyText, var timestamp, var revision, var id, "full"] => [historyText, timestamp, "0", revision, id, "0"],
            [_, _, _, _, _, _, "changes"] changeFileParts => changeFileParts,
            _ => [],
        };
        return parts.Length > 0
            && ulong.TryParse(parts[0], NumberStyles.AllowHexSpecifier, Culture, out ulong historyId)
            && DateTimeOffset.TryParseExact(parts[1], TimeFormat, Culture, DateTimeStyles.AssumeUniversal, out DateTimeOffset time)
            && long.TryParse(parts[2], NumberStyles.None, Culture, out long fromRevision)
            && long.TryParse(parts[3], NumberStyles.None, Culture, out long toRevision)
            && long.TryParse(parts[4], NumberStyles.AllowHexSpecifier, Culture, out long fileId)
            && long.TryParse(parts[5], NumberStyles.AllowHexSpecifier, Culture, out long parentId)
            && new BackupFileName(historyId, time, fromRevision, toRevision, fileId, parentId) is var parsedName && parsedName.ToString() == name
            && fromRevision <= toRevision
            ? parsedName
            : null;
    }

    public static long NextGeneration(long generation) => (generation % (IdMask >> GenerationShift)) + 1;

    /// <summary>Creates the ID of a full backup. It is even and never 0.</summary>
    public static long CreateFullBackupId(long generation, long randomBits) =>
        (generation << GenerationShift) | (randomBits & ((1L << GenerationShift) - 4)) | 2;

    public static string ToDisplayString(ulong historyId) => historyId.ToString("x16", Culture);

    public static string ToDisplayString(DateTimeOffset time) => time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", Culture);

    public override string ToString()
    {
        string prefix = $"{ToDisplayString(HistoryId)}-{CapturedAt.UtcDateTime.ToString(TimeFormat, Culture)}";
        return IsFullBackup
            ? string.Create(Culture, $"{prefix}-{Revision}-{Id:x12}.full")
            : string.Create(Culture, $"{prefix}-{FromRevision}-{Revision}-{Id:x12}-{ParentId:x12}.changes");
    }
}
