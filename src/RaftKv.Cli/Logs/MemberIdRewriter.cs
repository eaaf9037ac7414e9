using System.Collections.Concurrent;
using System.Globalization;
using System.Text.RegularExpressions;
using RaftKv.Etcd;
using RaftKv.Raft;

namespace RaftKv.Cli.Logs;

/// <summary>
/// Rewrites node IDs as the hexadecimal etcd IDs that <c>member list</c> shows. The store logs them in decimal, without the highest bit.
/// </summary>
internal sealed class MemberIdRewriter
{
    // Shorter numbers are ambiguous, and only about one member in a million has such a short ID.
    private static readonly Regex DecimalNodeIdPattern = new(@"\b[0-9]{13,19}\b", RegexOptions.CultureInvariant);

    private readonly ConcurrentDictionary<long, ulong> _etcdIdByNodeId = [];

    public void Register(ulong etcdMemberId) => _etcdIdByNodeId[EtcdIds.Node(etcdMemberId).Value] = etcdMemberId;

    /// <summary>Uses the node ID as the etcd ID until the real one is known.</summary>
    public void UseNodeIdAsFallback(NodeId node) => _etcdIdByNodeId.TryAdd(node.Value, (ulong)node.Value);

    public bool HasEtcdId(NodeId node) => _etcdIdByNodeId.ContainsKey(node.Value);

    public string FormatAsEtcdId(NodeId node) =>
        _etcdIdByNodeId.GetValueOrDefault(node.Value, (ulong)node.Value).ToString("x", CultureInfo.InvariantCulture);

    public string Rewrite(string text) => _etcdIdByNodeId.IsEmpty ? text : DecimalNodeIdPattern.Replace(text, number =>
        long.TryParse(number.ValueSpan, CultureInfo.InvariantCulture, out long node) && _etcdIdByNodeId.ContainsKey(node)
            ? FormatAsEtcdId(new NodeId(node))
            : number.Value);
}
