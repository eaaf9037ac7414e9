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
    private static readonly Regex Long = new(@"\b[0-9]{13,19}\b", RegexOptions.CultureInvariant);

    private readonly ConcurrentDictionary<long, ulong> _known = [];

    public void Learn(ulong member) => _known[EtcdIds.Node(member).Value] = member;

    /// <summary>Uses the node ID as the etcd ID until the real one is known.</summary>
    public void Assume(NodeId node) => _known.TryAdd(node.Value, (ulong)node.Value);

    public bool Knows(NodeId node) => _known.ContainsKey(node.Value);

    public string Of(NodeId node) => _known.GetValueOrDefault(node.Value, (ulong)node.Value).ToString("x", CultureInfo.InvariantCulture);

    public string Rewrite(string text) => _known.IsEmpty ? text : Long.Replace(text, number =>
        long.TryParse(number.ValueSpan, CultureInfo.InvariantCulture, out long node) && _known.ContainsKey(node)
            ? Of(new NodeId(node))
            : number.Value);
}
