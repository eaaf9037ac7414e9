using System.Text.Json;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;

namespace RaftKv.Cli.Live;

/// <summary>Diagnoses a running cluster. It checks up to three times, so that transient problems are not reported.</summary>
internal sealed class ClusterExamination(IOperatedCluster cluster, ToolOutput output)
{
    private const int LooksMax = 3;

    private static readonly string[] MayPass = [Checks.Quorum, Checks.Member, Checks.Lag, Checks.Hash];

    /// <returns>The latest facts, the findings, and the latest facts with hashes, which are null if hashes were skipped.</returns>
    public async Task<(ClusterFacts Facts, IReadOnlyList<Finding> Findings, ClusterFacts? Hashed)> RunAsync(
        bool withHashes, CancellationToken cancellationToken)
    {
        IReadOnlyList<MemberView> members = await cluster.SurveyAsync(cancellationToken).ConfigureAwait(false);
        if (members.All(member => member.Failure is not null))
            throw MemberFailures.Reason(members.Select(member => member.Failure!));
        MemberView[] reached = [.. members.Where(member => member.Failure is null).OrderByDescending(member => (member.Leads, member.Term))];
        ClusterFacts? earlier = null;
        ClusterFacts? hashed = null;
        for (int look = 1; ; look++)
        {
            ClusterFacts facts = await LookAsync(reached, withHashes, cancellationToken).ConfigureAwait(false);
            // Name the cluster as "raftkv status" does. For servers, that is the cluster ID.
            facts.Cluster = reached[0].Cluster;
            IReadOnlyList<Finding> findings = Diagnosis.Of(facts, earlier);
            if (withHashes)
                hashed = facts;
            if (look == LooksMax || (!findings.Any(finding => MayPass.Contains(finding.Check)) && Diagnosis.IsConclusive(facts, earlier)))
                return (facts, findings, hashed);
            // Hash again only if there was a finding about the hashes.
            withHashes &= findings.Any(finding => finding.Check == Checks.Hash);
            earlier = earlier?.FindLeader() is null ? facts : earlier;
            output.Waiting("checking again, to rule out temporary problems");
            await Task.Delay(Diagnosis.LagInterval, TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
    }

    // The first member reports on all members that it can reach. Members that are partitioned from it are queried directly.
    private async Task<ClusterFacts> LookAsync(MemberView[] reached, bool withHashes, CancellationToken cancellationToken)
    {
        ClusterFacts? all = null;
        List<RaftKvException> failures = [];
        foreach (MemberView member in reached.Where(member => all?.Answers.Any(answer => all.NameOf(answer.Id) == member.Id) != true))
        {
            try
            {
                string json = await cluster.GetFactsAsync(member, withHashes && all is null, cancellationToken).ConfigureAwait(false);
                ClusterFacts told = Parse(member, json);
                all ??= told;
                IEnumerable<MemberFacts> listed = told.Answers.Where(answer => all.Members.Any(known => known.Id == answer.Id));
                all.Answers = [.. all.Answers.UnionBy(listed, answer => answer.Id)];
            }
            catch (RaftKvException failure)
            {
                failures.Add(failure);
            }
        }
        return all ?? throw MemberFailures.Reason(failures);
    }

    private static ClusterFacts Parse(MemberView member, string json)
    {
        try
        {
            return ClusterFacts.Parse(json);
        }
        catch (JsonException e)
        {
            throw new IOException($"The diagnostic data of {member.Address} cannot be read; use the raftkv of the same release. {e.Message}", e);
        }
    }
}
