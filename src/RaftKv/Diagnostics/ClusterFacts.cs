using System.Globalization;
using System.Text.Json;

namespace RaftKv.Diagnostics;

/// <summary>The diagnostic data that one member collected from all members at one time.</summary>
internal sealed class ClusterFacts
{
    public string Cluster { get; set; } = "";

    /// <summary>The ID of the member that collected the data.</summary>
    public long Reporter { get; set; }

    /// <summary>The members of the cluster, as known to the reporter.</summary>
    public IReadOnlyList<ListedMember> Members { get; set; } = [];

    /// <summary>The responses of the members that replied, including the reporter.</summary>
    public IReadOnlyList<MemberFacts> Answers { get; set; } = [];

    /// <exception cref="JsonException">The text is not valid diagnostic data.</exception>
    public static ClusterFacts Parse(string json) =>
        JsonSerializer.Deserialize(json, DiagnosticsJsonContext.Default.ClusterFacts) ?? throw new JsonException("The diagnostic data is empty.");

    public string NameOf(long memberId) =>
        Members.FirstOrDefault(entry => entry.Id == memberId)?.Name ?? memberId.ToString(CultureInfo.InvariantCulture);

    public MemberFacts? FactsOf(long memberId) => Answers.FirstOrDefault(report => report.Id == memberId);

    /// <summary>Returns the response of the leader with the highest term, or null if no leader responded.</summary>
    public MemberFacts? FindLeader() => Answers.Where(static report => report.Leader == report.Id).MaxBy(static report => report.Term);

    /// <summary>Returns the leader's health report, from the leader itself or as relayed by a follower. Returns null if there is no leader.</summary>
    public HealthFacts? FindHealth() =>
        (FindLeader() ?? Answers.Where(static report => report.Leader is not null).MaxBy(static report => report.Term))?.Health;

    /// <summary>Returns the most recent backup status that any member reports, or null if no member has backups configured.</summary>
    public BackupFacts? FindLatestBackupStatus() => Answers.Select(static report => report.Backup).OfType<BackupFacts>()
        // Prefer a status with a failure, because only some members can detect that the leader's backups do not match their encryption keys.
        .MinBy(static backup => (backup.IsOverdue, backup.Failure is null, backup.AgeSeconds ?? double.MaxValue));
}
