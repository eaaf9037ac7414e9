using System.Globalization;
using System.Text.Json;

namespace RaftKv.Diagnostics;

/// <summary>What one member found out about all members at one moment.</summary>
internal sealed class ClusterFacts
{
    public string Cluster { get; set; } = "";

    /// <summary>The member that asked the others.</summary>
    public long Reporter { get; set; }

    /// <summary>Who belongs to the cluster, as the reporter knows it.</summary>
    public IReadOnlyList<ListedMember> Members { get; set; } = [];

    /// <summary>What those said that answered, the reporter among them.</summary>
    public IReadOnlyList<MemberFacts> Answers { get; set; } = [];

    /// <exception cref="JsonException">The text is something else.</exception>
    public static ClusterFacts Parse(string json) =>
        JsonSerializer.Deserialize(json, FactsJson.Default.ClusterFacts) ?? throw new JsonException("The diagnostic data is empty.");

    public string NameOf(long member) =>
        Members.FirstOrDefault(entry => entry.Id == member)?.Name ?? member.ToString(CultureInfo.InvariantCulture);

    public MemberFacts? AnswerOf(long member) => Answers.FirstOrDefault(answer => answer.Id == member);

    /// <summary>The answer of the leader of the newest term, if it gave one.</summary>
    public MemberFacts? FindLeader() => Answers.Where(static answer => answer.Leader == answer.Id).MaxBy(static answer => answer.Term);

    /// <summary>The leader's word on the cluster, at first hand or as a follower has heard it; null while nobody leads.</summary>
    public HealthFacts? FindHealth() =>
        (FindLeader() ?? Answers.Where(static answer => answer.Leader is not null).MaxBy(static answer => answer.Term))?.Health;

    /// <summary>The best that any member knows of backups; null where none takes any.</summary>
    public BackupFacts? FindBackup() => Answers.Select(static answer => answer.Backup).OfType<BackupFacts>()
        .MinBy(static backup => backup.AgeSeconds ?? double.MaxValue);
}
