using System.Text.Json;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;

namespace RaftKv.Cli.Live;

/// <summary>Looks at a running cluster until its diagnosis can be trusted: what may pass by itself counts only at the third look.</summary>
internal sealed class ClusterExamination(IOperatedCluster cluster, ToolOutput output)
{
    private const int LooksMax = 3;

    private static readonly string[] MayPass = [Checks.Quorum, Checks.Member, Checks.Lag, Checks.Hash];

    /// <returns>The last facts, what follows from them, and the names of the members whose hashes were made.</returns>
    public async Task<(ClusterFacts Facts, IReadOnlyList<Finding> Findings, string[] Hashed)> RunAsync(
        bool withHashes, CancellationToken cancellationToken)
    {
        IReadOnlyList<MemberView> members = await cluster.SurveyAsync(cancellationToken).ConfigureAwait(false);
        if (members.All(member => member.Failure is not null))
            throw Unanswered.Reason(members.Select(member => member.Failure!));
        MemberView[] reached = [.. members.Where(member => member.Failure is null).OrderByDescending(member => (member.Leads, member.Term))];
        ClusterFacts? earlier = null;
        string[] hashed = [];
        for (int look = 1; ; look++)
        {
            ClusterFacts facts = await LookAsync(reached, withHashes, cancellationToken).ConfigureAwait(false);
            // As status has it: servers go by their cluster's id.
            facts.Cluster = reached[0].Cluster;
            IReadOnlyList<Finding> findings = Diagnosis.Of(facts, earlier);
            if (withHashes)
                hashed = [.. facts.Answers.Where(answer => answer.Hash is not null).Select(answer => facts.NameOf(answer.Id))];
            if (look == LooksMax || (!findings.Any(finding => MayPass.Contains(finding.Check)) && Diagnosis.IsConclusive(facts, earlier)))
                return (facts, findings, hashed);
            // Hashes that were equal are not made again.
            withHashes &= findings.Any(finding => finding.Check == Checks.Hash);
            earlier = earlier?.FindLeader() is null ? facts : earlier;
            output.Waiting("checking again, to rule out temporary problems");
            await Task.Delay(Diagnosis.LagInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    // One member speaks for all that it reaches. Those that are cut off from it speak for themselves.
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
        return all ?? throw Unanswered.Reason(failures);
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
