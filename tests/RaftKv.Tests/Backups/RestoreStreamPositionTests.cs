using System.Text;
using RaftKv.Backups;
using RaftKv.Machine;

namespace RaftKv.Tests.Backups;

/// <summary>The stored text from which a leader of any release resumes a restore.</summary>
public sealed class RestoreStreamPositionTests
{
    private const string FileName = "00000000000000ab-20250102T030405006Z-3-9-000000000012-000000000010.changes";

    [Theory]
    [InlineData(FileName + " 7 11", false)]
    [InlineData(FileName + " 7 11 times", true)]
    public void A_position_reads_and_writes_the_released_text(string source, bool hasLeaseTimes)
    {
        RestoreStreamPosition position = new(BackupFileName.Parse(FileName)!, Revision: 7, HighestKnownRevision: 11, hasLeaseTimes, Offset: 500);

        Assert.Equal(source, Encoding.ASCII.GetString(position.EncodeStreamId()));
        Assert.Equal(
            position, RestoreStreamPosition.Decode(new BackupLoadProgress { StreamId = Encoding.ASCII.GetBytes(source), AppliedBytes = 500 }));
    }
}
