using System.Globalization;
using System.Text;
using RaftKv.Machine;

namespace RaftKv.Backups;

/// <summary>Identifies the stream of bytes that a restore sends through the log, and the offset at which a leader starts to send it.</summary>
/// <param name="LastChangeFile">The last backup file of the plan.</param>
/// <param name="Revision">The revision that is restored.</param>
/// <param name="HighestKnownRevision">The plan's <see cref="RestorePlan.HighestKnownRevision"/> revision.</param>
/// <param name="HasLeaseTimes">Whether the stream includes the remaining times of leases.</param>
/// <param name="Offset">The number of bytes that the cluster has already applied.</param>
internal sealed record RestoreStreamPosition(BackupFileName LastChangeFile, long Revision, long HighestKnownRevision, bool HasLeaseTimes, long Offset)
{
    private const string LeaseTimesFlag = "times";

    public static RestoreStreamPosition Decode(BackupLoadProgress progress)
    {
        string[] fields = Encoding.ASCII.GetString(progress.StreamId.Span).Split(' ');
        return new RestoreStreamPosition(
            BackupFileName.Parse(fields[0])!,
            long.Parse(fields[1], CultureInfo.InvariantCulture),
            long.Parse(fields[2], CultureInfo.InvariantCulture),
            HasLeaseTimes: fields[^1] == LeaseTimesFlag,
            progress.AppliedBytes);
    }

    /// <summary>Returns the text of <see cref="BackupLoadProgress.StreamId"/>. It is stored, and members of other releases read it.</summary>
    public byte[] EncodeStreamId()
    {
        string streamId = string.Create(CultureInfo.InvariantCulture, $"{LastChangeFile} {Revision} {HighestKnownRevision}");
        return Encoding.ASCII.GetBytes(HasLeaseTimes ? $"{streamId} {LeaseTimesFlag}" : streamId);
    }
}
