using System.Globalization;
using System.Net;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Work;
using RaftKv.Node;
using RaftKv.Operations;
using RaftKv.Raft;

namespace RaftKv.Cli.Clusters;

/// <summary>The cluster of an application, reached through the members' peer addresses.</summary>
internal sealed class EmbeddedCluster(IReadOnlyList<EndPoint> named, OperatorAccess access) : IOperatedCluster
{
    // The members that responded, by ID. Through a tunnel, their addresses differ from the recorded ones.
    private readonly Dictionary<string, RemoteMember> _answered = [];
    private Answer? _chosen;

    public async Task<IReadOnlyList<MemberView>> SurveyAsync(CancellationToken cancellationToken)
    {
        List<Answer> answers = await AskAllAsync(cancellationToken).ConfigureAwait(false);
        foreach (Answer answer in answers.Where(answer => answer.Status is not null))
            _answered[Id(answer.Status!.Member)] = answer.Member;
        IReadOnlyList<MemberEntry> entries = Best(answers)?.Status!.Members ?? [];
        List<MemberView> views = [];
        foreach (MemberEntry entry in entries)
        {
            Answer? own = answers.Find(answer => answer.Status?.Member == entry.Member);
            Answer? there = answers.Find(answer => answer.Address == entry.Address);
            MemberView view = own is not null
                ? Describe(own, entry)
                : new MemberView(entry.Address ?? "") { Failure = there?.Failure ?? Missing(there) };
            views.Add(view with { Info = Describe(entry) with { Zone = own?.Status!.Zone }, Lag = entry.Lag });
        }
        // Also list nodes that respond but are not members. Omit unreachable addresses that belong to no member, because they may just be unused.
        views.AddRange(answers.Where(answer => answer.Status is { } status && entries.All(entry => entry.Member != status.Member))
            .DistinctBy(answer => answer.Status!.Member).Select(answer => Describe(answer, null)));
        return views.Count > 0 ? views : [.. answers.Select(answer => new MemberView(answer.Address) { Failure = answer.Failure })];
    }

    public async Task<IReadOnlyList<ListedMember>> ListMembersAsync(CancellationToken cancellationToken)
    {
        MemberStatus status = (await ChooseAsync(cancellationToken).ConfigureAwait(false)).Status!;
        // Each member knows only its own zone. Asking all of them waits for unreachable ones, so do that only in a cluster that has zones.
        return status.Zone is null
            ? [.. status.Members.Select(Describe)]
            : [.. (await SurveyAsync(cancellationToken).ConfigureAwait(false)).Select(view => view.Info).OfType<ListedMember>()];
    }

    public Task<string> GetFactsAsync(MemberView member, bool withHashes, CancellationToken cancellationToken) =>
        _answered[member.Id].CollectFactsAsync(withHashes, cancellationToken);

    public async Task<(string Id, string Next)?> ChangeMembersAsync(MembershipOrder order, CancellationToken cancellationToken)
    {
        bool isNew = order.Action is MembershipAction.Add or MembershipAction.AddLearner or MembershipAction.Replace;
        if (isNew && order.Member == 0)
            throw new IOException(
                "A new member of an application needs --id with a NodeId that was never used. With Peers, just start the new replica.");
        RemoteMember member = await AnyAsync(cancellationToken).ConfigureAwait(false);
        // Send the removal to another member, because the removed one may stop before it responds.
        if (order.Action == MembershipAction.Remove && _chosen!.Status!.Member == order.Member)
        {
            List<Answer> all = await AskAllAsync(cancellationToken).ConfigureAwait(false);
            member = all.Find(other => other.Status is { Leader: not null } status && status.Member != order.Member)?.Member ?? member;
        }
        await member.ChangeMembersAsync(order, cancellationToken).ConfigureAwait(false);
        return isNew ? (Id(order.Member), $"Start it with an empty directory, NodeId {order.Member} and JoinsExisting.") : null;
    }

    public async Task MoveLeaderAsync(ListedMember member, CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).MoveLeaderAsync(member.Id, cancellationToken).ConfigureAwait(false);

    public async Task ReadAsync(KeyRange range, RangeOptions options, Action<KeyValue> take, CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).ReadAsync(range, options, take, cancellationToken).ConfigureAwait(false);

    public async Task<long> CountAsync(KeyRange range, CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).CountAsync(range, cancellationToken).ConfigureAwait(false);

    public async Task<PutResult> PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).PutAsync(key, value, cancellationToken).ConfigureAwait(false);

    public async Task<DeleteResult> DeleteAsync(KeyRange range, CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).DeleteAsync(range, cancellationToken).ConfigureAwait(false);

    public async Task CompactAsync(long revision, CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).CompactAsync(revision, cancellationToken).ConfigureAwait(false);

    public async Task<string> EraseAsync(bool isForced, CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).EraseAsync(isForced, cancellationToken).ConfigureAwait(false);

    public async Task<string> DismissAsync(long[] members, CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).DismissAsync(members, cancellationToken).ConfigureAwait(false);

    public async Task<string> GetErasureStatusAsync(CancellationToken cancellationToken) =>
        await (await AnyAsync(cancellationToken).ConfigureAwait(false)).GetErasureStatusAsync(cancellationToken).ConfigureAwait(false);

    public async Task<IReadOnlyList<string>> DisarmAsync(CancellationToken cancellationToken)
    {
        RemoteMember member = await AnyAsync(cancellationToken).ConfigureAwait(false);
        return [.. (await member.DisarmAsync(cancellationToken).ConfigureAwait(false)).Select(alarm => alarm.ToString())];
    }

    public async Task BackupAsync(Stream destination, bool serializable, Action<long, long> progress, CancellationToken cancellationToken)
    {
        RemoteMember member = await AnyAsync(cancellationToken).ConfigureAwait(false);
        await member.BackupAsync(destination, serializable, progress, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Runs an operation on a replicated object at a member that responded to the survey.</summary>
    public Task OperateObjectAsync(MemberView member, OperatorRequest request, Stream destination, CancellationToken cancellationToken) =>
        _answered[member.Id].OperateObjectAsync(request, destination, cancellationToken);

    public async Task<WorkResponse> OperateWorkAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        Answer first = await ChooseAsync(cancellationToken).ConfigureAwait(false);
        Queue<Answer>? others = null;
        for (Answer? next = first; ;)
        {
            try
            {
                return await next.Member.OperateWorkAsync(request, cancellationToken).ConfigureAwait(false);
            }
            catch (RaftKvException unknown) when (unknown is { Error: RaftKvError.FormatNotSpoken, Outcome: WriteOutcome.NotApplied })
            {
                // During a rollout, only the upgraded members know the operation.
                others ??= new((await AskAllAsync(cancellationToken).ConfigureAwait(false))
                    .Where(other => other.Status is { Leader: not null } status && status.Member != first.Status!.Member));
                if (!others.TryDequeue(out next))
                    throw;
            }
        }
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private async Task<RemoteMember> AnyAsync(CancellationToken cancellationToken) =>
        (await ChooseAsync(cancellationToken).ConfigureAwait(false)).Member;

    // Chooses the first ready member that responds, so that an unreachable one causes no delay. If none is ready, uses Best.
    private async Task<Answer> ChooseAsync(CancellationToken cancellationToken)
    {
        if (_chosen is not null)
            return _chosen;
        List<Answer> answers = [];
        await foreach (Task<Answer> asked in Task.WhenEach(named.Select(address => AskAsync(address, cancellationToken))).ConfigureAwait(false))
        {
            answers.Add(await asked.ConfigureAwait(false));
            if (answers[^1].Status is { NotReadyReason: null })
                return _chosen = answers[^1];
        }
        await AskOthersAsync(answers, cancellationToken).ConfigureAwait(false);
        return _chosen = Best(answers) ?? throw MemberFailures.Reason(answers.Select(answer => answer.Failure!));
    }

    private async Task<List<Answer>> AskAllAsync(CancellationToken cancellationToken)
    {
        List<Answer> answers = [.. await Task.WhenAll(named.Select(address => AskAsync(address, cancellationToken))).ConfigureAwait(false)];
        // The second round finds members that only the leader knew.
        await AskOthersAsync(answers, cancellationToken).ConfigureAwait(false);
        await AskOthersAsync(answers, cancellationToken).ConfigureAwait(false);
        return answers;
    }

    private async Task AskOthersAsync(List<Answer> answers, CancellationToken cancellationToken)
    {
        List<Task<Answer>> asked = [];
        foreach (MemberEntry entry in Best(answers)?.Status!.Members ?? [])
        {
            if (!answers.Exists(answer => answer.Status?.Member == entry.Member || answer.Address == entry.Address)
                && MemberEndPoint.TryParse(entry.Address ?? "", out EndPoint? address))
            {
                asked.Add(AskAsync(address, cancellationToken));
            }
        }
        answers.AddRange(await Task.WhenAll(asked).ConfigureAwait(false));
    }

    private async Task<Answer> AskAsync(EndPoint address, CancellationToken cancellationToken)
    {
        RemoteMember member = new(address, access);
        try
        {
            return new Answer(member, await member.GetStatusAsync(cancellationToken).ConfigureAwait(false), null);
        }
        catch (RaftKvException failure)
        {
            return new Answer(member, null, failure);
        }
    }

    // The most authoritative response: preferably from the latest leader, otherwise from the member that has applied the most.
    private static Answer? Best(List<Answer> answers) => answers.Where(answer => answer.Status is not null)
        .MaxBy(answer => (answer.Status!.Leader is not null, answer.Status.Term, answer.Status.Role == Role.Leader, answer.Status.Applied));

    private static ListedMember Describe(MemberEntry entry) => ListedMember.Of(entry, Id(entry.Member));

    private static MemberView Describe(Answer answer, MemberEntry? entry)
    {
        MemberStatus status = answer.Status!;
        string?[] errors =
            [status.Fault ?? status.NotReadyReason, status.Conflict, .. status.Alarms.Select(alarm => $"The alarm {alarm} is active.")];
        return new MemberView(entry?.Address ?? answer.Address)
        {
            Id = Id(status.Member),
            Cluster = status.ClusterId,
            Role = entry is not null ? Describe(entry).RoleText(status.Role) : status.Role == Role.Leader ? "leader" : "no member",
            Leader = status.Leader is { } leader ? Id(leader) : null,
            Term = status.Term,
            Applied = status.Applied,
            Revision = status.Revision,
            StoreBytes = status.StoreBytes,
            IsReady = status.NotReadyReason is null,
            FailuresTolerated = status.FailuresTolerated,
            Activity = status.Activity,
            Errors = [.. errors.OfType<string>().Distinct()],
        };
    }

    private static RaftKvException Missing(Answer? there) =>
        new(there is null ? "The cluster has no address for this "
            + "member." : $"Member {there.Status!.Member} responds at this member's address.", WriteOutcome.NotApplied);

    private static string Id(long member) => member.ToString(CultureInfo.InvariantCulture);

    private sealed record Answer(RemoteMember Member, MemberStatus? Status, RaftKvException? Failure)
    {
        public string Address => MemberEndPoint.Format(Member.Address);
    }
}
