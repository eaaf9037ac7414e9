using System.Globalization;
using System.Text;
using RaftKv.Machine;

namespace RaftKv.Backups;

/// <summary>Identifies the stream of bytes that a restore sends through the log, and the offset at which a leader starts to send it.</summary>
/// <param name="LastFile">The last backup file of the plan.</param>
/// <param name="Revision">The revision that is restored.</param>
/// <param name="NewestRevision">The plan's <see cref="RestorePlan.NewestRevision"/> revision.</param>
/// <param name="HasLeaseTimes">Whether the stream includes the remaining times of leases.</param>
/// <param name="Offset">The number of bytes that the cluster has already applied.</param>
internal sealed record RestoreStreamPosition(BackupFileName LastFile, long Revision, long NewestRevision, bool HasLeaseTimes, long Offset)
{
    private const string LeaseTimesFlag = "times";

    public static RestoreStreamPosition Decode(BackupLoadProgress progress)
    {
        string[] fields = Encoding.ASCII.GetString(progress.Source.Span).Split(' ');
        return new RestoreStreamPosition(
            BackupFileName.Parse(fields[0])!,
            long.Parse(fields[1], CultureInfo.InvariantCulture),
            long.Parse(fields[2], CultureInfo.InvariantCulture),
            HasLeaseTimes: fields[^1] == LeaseTimesFlag,
            progress.AppliedBytes);
    }

    /// <summary>Returns the text of <see cref="BackupLoadProgress.Source"/>. It is stored, and members of other releases read it.</summary>
    public byte[] EncodeStreamId()
    {
        string source = string.Create(CultureInfo.InvariantCulture, $"{LastFile} {Revision} {NewestRevision}");
        return Encoding.ASCII.GetBytes(HasLeaseTimes ? $"{source} {LeaseTimesFlag}" : source);
    }
}
