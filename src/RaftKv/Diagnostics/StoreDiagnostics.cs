using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Diagnostics;

/// <summary>The facts that <c>raftkv doctor</c> and the console judge a cluster by.</summary>
public sealed class StoreDiagnostics
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan HashPatience = TimeSpan.FromSeconds(30);

    private readonly IRaftNode _node;
    private readonly MemberInspector _inspector;

    internal StoreDiagnostics(IRaftNode node, string cluster, MemberInspector inspector)
    {
        (_node, ClusterId, _inspector) = (node, cluster, inspector);
        Exchange = new FactsExchange(node, inspector.Inspect);
    }

    /// <inheritdoc cref="KeyValueStoreOptions.ClusterId"/>
    public string ClusterId { get; }

    /// <summary>Says what operators call a member. It must be quick, and not throw.</summary>
    /// <value>Default its number. A server has etcd's hexadecimal digits.</value>
    public Func<NodeId, string> NameOf { get; set; } = static member => member.ToString();

    internal FactsExchange Exchange { get; }

    /// <summary>Asks all members how they are. It needs no leader and writes nothing.</summary>
    /// <param name="withHashes">Whether each also reads its whole store, to hash the history up to one revision.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>
    /// JSON, without keys, values or secrets. Later releases add fields. A member that has not answered within two seconds is left out, and so is a
    /// hash after thirty.
    /// </returns>
    public async Task<string> CollectAsync(bool withHashes, CancellationToken cancellationToken = default)
    {
        RaftNodeStatus status = _node.Status;
        IReadOnlyList<ClusterMember> members = _node.Members.List();
        List<MemberFacts> answers = [];
        if (status.StopReason is null)
        {
            NodeId[] asked =
            [
                .. members.OrderBy(static member => !Votes(member)).Select(static member => member.NodeId).Prepend(status.NodeId).Distinct()
                    .Take(MemberInspector.ItemsMax),
            ];
            NodeId[] expected = [.. asked.Where(member => member == status.NodeId || status.Health?.Absent.Contains(member) != true)];
            answers = await Exchange.AskAsync(asked, expected, 0, Patience, cancellationToken).InPlace();
            if (withHashes)
                await AddHashesAsync(answers, cancellationToken).InPlace();
        }
        if (answers.All(answer => answer.Id != status.NodeId.Value))
            answers.Add(_inspector.Glance());
        ClusterFacts facts = new()
        {
            Cluster = ClusterId,
            Reporter = status.NodeId.Value,
            Members =
            [
                .. members.Select(member => new ListedMember(
                    member.NodeId.Value, NameOf(member.NodeId), Votes(member),
                    member.Address is { } address ? MemberEndPoint.Format(address) : null)),
            ],
            Answers = answers,
        };
        return JsonSerializer.Serialize(facts, FactsJson.Default.ClusterFacts);
    }

    /// <summary>Adds certificates whose end is to be warned of, beside those of <see cref="KeyValueStoreOptions.Certificates"/>.</summary>
    /// <param name="purpose">Whom they are shown to, as in "clients". A second call with it replaces the first.</param>
    /// <param name="current">Gives those in use; called whenever facts are collected, on any thread.</param>
    public void AddCertificates(string purpose, Func<X509Certificate2Collection> current)
    {
        ArgumentException.ThrowIfNullOrEmpty(purpose);
        ArgumentNullException.ThrowIfNull(current);
        _inspector.Certificates[purpose] = current;
    }

    private static bool Votes(ClusterMember member) => member.Kind is MemberKind.Voter or MemberKind.Witness;

    // At the newest revision that all have, leaving out who is so far behind that others have compacted it.
    private async Task AddHashesAsync(List<MemberFacts> answers, CancellationToken cancellationToken)
    {
        long compacted = answers.Select(static answer => answer.CompactedRevision).DefaultIfEmpty().Max();
        MemberFacts[] able = [.. answers.Where(answer => answer.Revision >= Math.Max(1, compacted) && !answer.IsRebuilding)];
        if (able.Length == 0)
            return;
        NodeId[] asked = [.. able.Select(static answer => new NodeId(answer.Id))];
        long revision = able.Min(static answer => answer.Revision);
        foreach (MemberFacts hashed in await Exchange.AskAsync(asked, asked, revision, HashPatience, cancellationToken).InPlace())
        {
            if (answers.Find(answer => answer.Id == hashed.Id) is { } first)
                (first.Hash, first.Damage) = (hashed.Hash, hashed.Damage);
        }
    }
}
