using System.Collections.Concurrent;
using System.Text;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Objects;

/// <summary>Asks members, by datagrams, whether they run an object. Members of release 4ad1ca47 never respond.</summary>
/// <param name="node">This member.</param>
/// <param name="respond">Returns this member's response for an object name.</param>
internal sealed class MemberProbe(IRaftNode node, Func<string, MemberProbe.Response> respond)
{
    private const byte Marker = 3;
    private const int AttemptsMax = 4;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<long, ProbeRound> _rounds = new();

    public static bool HasMarker(ReadOnlySpan<byte> datagram) => datagram is [Marker, ..];

    /// <summary>Queries every member except witnesses, for up to a second.</summary>
    /// <returns>The response of each such member; null for one that did not respond.</returns>
    public async Task<Dictionary<long, Response?>> QueryAsync(string name)
    {
        long[] members =
            [.. node.Members.List().Where(static member => member.Kind != MemberKind.Witness).Select(static member => member.NodeId.Value)];
        long requestId = node.DrawNumber();
        ProbeRound round = _rounds[requestId] = new ProbeRound(members);
        ReadOnlyMemory<byte> request = Encode(requestId, isResponse: false, writer => writer.Bytes(Encoding.UTF8.GetBytes(name)));
        round.Add(node.Status.NodeId.Value, respond(name));
        for (int i = 0; i < AttemptsMax && !round.Completion.Task.IsCompleted && !node.Stopped.IsCompleted; i++)
        {
            foreach (long member in members.Where(member => !round.Responses.ContainsKey(member)))
                node.SendDatagram(new NodeId(member), request);
            await Task.WhenAny(round.Completion.Task, Task.Delay(RetryInterval, node.Time)).InPlace();
        }
        _rounds.TryRemove(requestId, out _);
        return members.ToDictionary(static member => member, member => round.Responses.GetValueOrDefault(member));
    }

    public void Receive(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        FieldReader reader = new(datagram[1..]);
        (long requestId, bool isResponse) = (reader.Fixed(), reader.Flag());
        if (isResponse)
        {
            _ = reader.Fixed();
            Response response = new(reader.Flag() ? (int)reader.Varint(int.MaxValue) : null);
            if (!reader.Failed && _rounds.TryGetValue(requestId, out ProbeRound? round))
                round.Add(from.Value, response);
        }
        else if (Encoding.UTF8.GetString(reader.Bytes().Span) is var name && !reader.Failed)
        {
            node.SendDatagram(from, Encode(requestId, isResponse: true, respond(name).Write));
        }
    }

    private static ReadOnlyMemory<byte> Encode(long requestId, bool isResponse, Action<FieldWriter> body) => FieldWriter.Write(writer =>
    {
        writer.Byte(Marker);
        writer.Fixed(requestId);
        writer.Flag(isResponse);
        body(writer);
    });

    /// <param name="LatestVersion">
    /// The lowest <see cref="IObjectRunner.LatestVersion"/> among the member's replicas of the object, or null if it runs none.
    /// </param>
    internal sealed record Response(int? LatestVersion)
    {
        public void Write(FieldWriter writer)
        {
            writer.Fixed(0);
            writer.Flag(LatestVersion is not null);
            if (LatestVersion is { } version)
                writer.Varint(version);
        }
    }

    private sealed class ProbeRound(long[] members)
    {
        public ConcurrentDictionary<long, Response> Responses { get; } = new();

        public TaskCompletionSource Completion { get; } = new();

        public void Add(long member, Response response)
        {
            Responses[member] = response;
            if (members.All(Responses.ContainsKey))
                Completion.TrySetResult();
        }
    }
}
