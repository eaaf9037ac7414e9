using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Diagnostics;

/// <summary>The faults and warnings of replicated objects.</summary>
internal static class ReplicatedObjectChecks
{
    public static IEnumerable<Finding> Run(ClusterFacts facts) =>
        from replica in ListObjectReplicas(facts)
        where (replica.Facts.Fault ?? replica.Facts.Warning) is not null
        group replica.Member by (replica.Facts.Name, IsFault: replica.Facts.Fault is not null, Text: replica.Facts.Fault ?? replica.Facts.Warning)
        into replicas
        let members = replicas.Distinct().ToArray()
        select new Finding(
            CheckNames.Object, replicas.Key.IsFault, members,
            $"The object '{replicas.Key.Name}' has a {(replicas.Key.IsFault ? "fault" : "warning")} on {FormatMembers(members)}: {replicas.Key.Text}",
            "Fix the application as the message says, and deploy it. `raftkv objects list` shows every replica.");

    /// <summary>One line for each object.</summary>
    public static IEnumerable<string> Summarize(ClusterFacts facts) =>
        from replica in ListObjectReplicas(facts)
        group replica.Facts by replica.Facts.Name into replicas
        let newest = replicas.MaxBy(static entry => (entry.SnapshotRevision, entry.Version))!
        select $"Object {replicas.Key}: {FormatCount(replicas.Count(), "replica")}, version {newest.Version}, " + (newest.SnapshotRevision == 0
            ? "no snapshot yet."
            : $"snapshot of {FormatSize(newest.SnapshotBytes)} at revision {newest.SnapshotRevision}.");

    /// <summary>All replicas that the members have listed, by the object's name.</summary>
    public static IEnumerable<(string Member, ObjectFacts Facts)> ListObjectReplicas(ClusterFacts facts) => facts.Answers
        .SelectMany(report => report.Objects.Select(replica => (facts.NameOf(report.Id), Facts: replica)))
        .OrderBy(static replica => replica.Facts.Name, StringComparer.Ordinal);

    /// <summary>Returns the number of replicas that did not fit in the members' responses. Healthy replicas are omitted first.</summary>
    public static int CountUnlistedReplicas(ClusterFacts facts) => facts.Answers.Sum(static report => report.ObjectCount - report.Objects.Count);
}
