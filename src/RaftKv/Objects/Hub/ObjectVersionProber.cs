using System.Collections.Concurrent;
using System.Text;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Objects;

/// <summary>Asks members, by datagrams, whether they run an object.</summary>
/// <param name="node">This member.</param>
/// <param name="createLocalResponse">Returns this member's response for an object name.</param>
internal sealed class ObjectVersionProber(IRaftNode node, Func<string, ObjectVersionProber.ProbeResponse> createLocalResponse)
{
    private const byte DatagramKind = 3;
    private const int AttemptsMax = 4;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<long, PendingProbe> _pendingProbes = new();

    public static bool IsProbeDatagram(ReadOnlySpan<byte> datagram) => datagram is [DatagramKind, ..];

    /// <summary>Queries every member except witnesses, for up to a second.</summary>
    /// <returns>The response of each such member; null for one that did not respond.</returns>
    public async Task<Dictionary<long, ProbeResponse?>> QueryMembersAsync(string objectName)
    {
        long[] memberIds =
            [.. node.Members.List().Where(static member => member.Kind != MemberKind.Witness).Select(static member => member.NodeId.Value)];
        long requestId = node.DrawNumber();
        PendingProbe probe = _pendingProbes[requestId] = new PendingProbe(memberIds);
        ReadOnlyMemory<byte> request = Encode(requestId, isResponse: false, writer => writer.WriteBytes(Encoding.UTF8.GetBytes(objectName)));
        probe.AddResponse(node.Status.NodeId.Value, createLocalResponse(objectName));
        for (int i = 0; i < AttemptsMax && !probe.AllRespondedSignal.Task.IsCompleted && !node.Stopped.IsCompleted; i++)
        {
            foreach (long member in memberIds.Where(member => !probe.Responses.ContainsKey(member)))
                node.SendDatagram(new NodeId(member), request);
            await InPlaceTask.WhenAny(probe.AllRespondedSignal.Task, InPlaceTask.Delay(RetryInterval, node.Time)).InPlace();
        }
        _pendingProbes.TryRemove(requestId, out _);
        return memberIds.ToDictionary(static member => member, member => probe.Responses.GetValueOrDefault(member));
    }

    public void Receive(NodeId from, ReadOnlyMemory<byte> datagram)
    {
        FieldReader reader = new(datagram[1..]);
        (long requestId, bool isResponse) = (reader.ReadInt64(), reader.ReadFlag());
        if (isResponse)
        {
            _ = reader.ReadInt64();
            ProbeResponse response = new(reader.ReadFlag() ? (int)reader.ReadVarint(int.MaxValue) : null);
            if (!reader.HasFailed && _pendingProbes.TryGetValue(requestId, out PendingProbe? probe))
                probe.AddResponse(from.Value, response);
        }
        else if (Encoding.UTF8.GetString(reader.ReadBytes().Span) is var objectName && !reader.HasFailed)
        {
            node.SendDatagram(from, Encode(requestId, isResponse: true, createLocalResponse(objectName).Write));
        }
    }

    private static ReadOnlyMemory<byte> Encode(long requestId, bool isResponse, Action<FieldWriter> writeBody) => FieldWriter.MeasureAndWrite(
        writer =>
    {
        writer.WriteByte(DatagramKind);
        writer.WriteInt64(requestId);
        writer.WriteFlag(isResponse);
        writeBody(writer);
    });

    /// <param name="SupportedStateVersionMax">
    /// The lowest <see cref="IObjectReplicaRunner.SupportedStateVersionMax"/> among the member's replicas of the object, or null if it runs none.
    /// </param>
    internal sealed record ProbeResponse(int? SupportedStateVersionMax)
    {
        public void Write(FieldWriter writer)
        {
            writer.WriteInt64(0);
            writer.WriteFlag(SupportedStateVersionMax is not null);
            if (SupportedStateVersionMax is { } version)
                writer.WriteVarint(version);
        }
    }

    private sealed class PendingProbe(long[] memberIds)
    {
        public ConcurrentDictionary<long, ProbeResponse> Responses { get; } = new();

        public TaskCompletionSource AllRespondedSignal { get; } = new();

        public void AddResponse(long memberId, ProbeResponse response)
        {
            Responses[memberId] = response;
            if (memberIds.All(Responses.ContainsKey))
                AllRespondedSignal.TrySetResult();
        }
    }
}
