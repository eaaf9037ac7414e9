using System.Buffers;
using System.Collections;
using System.Collections.Concurrent;
using System.Reflection;
using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Roles;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Searches;

/// <summary>Identifies a state by a 128-bit hash. It reads the core by reflection, so a new field is included automatically.</summary>
internal sealed class Fingerprint
{
    // Constants, pools, scratch buffers, and the parts' references to the protocol that contains them.
    private static readonly Type[] IgnoredTypes =
        [typeof(RaftOptions), typeof(MessagePool), typeof(EntryChunkPool), typeof(ReadyOutbox), typeof(Ack[]), typeof(Protocol)];

    // Reference counts, and the serial numbers of Readys and reads. They grow with every duplicate message, so no state would ever repeat.
    private static readonly string[] IgnoredFields =
        ["_pinCount", "<Number>k__BackingField", "<ReadyNumber>k__BackingField", "<RequestNumber>k__BackingField"];

    private static readonly ConcurrentDictionary<Type, FieldInfo[]> Fields = [];

    private UInt128 _hash = 1;

    public static UInt128 Of(ReadOnlySpan<byte> bytes)
    {
        Fingerprint print = new();
        print.Add(bytes);
        return print._hash;
    }

    /// <param name="member">The member. Its pending writes must complete together, because their boundaries are left out.</param>
    /// <param name="incarnation">The identity of its disk.</param>
    public static UInt128 Of(TestMember member, long incarnation)
    {
        Fingerprint print = new();
        Protocol protocol = member.Core.Protocol;
        print.Walk(new object[] { member.Id, incarnation, protocol.Options.Session, member.IsUp, member.HasSnapshotOrder });
        print.Walk(new object[] { protocol, member.Disk, member.History });
        if (member.PendingWrites > 0)
        {
            IEnumerable<Message> waiting = member.PendingReadys.Take(member.PendingWrites).SelectMany(ready => ready.SendAfterPersist.ToArray());
            print.Walk(waiting.Select(Of).Distinct().Order());
        }

        return print._hash;
    }

    public static UInt128 Of(Message message)
    {
        ArrayBufferWriter<byte> bytes = new();
        MessageCodec.Write(message, bytes);
        return Of(bytes.WrittenSpan);
    }

    private void Walk(object? value)
    {
        if (AsNumber(value) is { } number)
        {
            Add(number);
            return;
        }

        switch (value)
        {
            case ReadOnlyMemory<byte> bytes:
                Add(bytes.Span);
                break;
            case IEnumerable items:
                foreach (object? item in items)
                    Walk(item);
                break;
            default:
                foreach (FieldInfo field in Fields.GetOrAdd(value!.GetType(), FieldsOf))
                    Walk(field.GetValue(value));
                break;
        }

        Add(long.MinValue);
    }

    private static long? AsNumber(object? value) => value switch
    {
        long number => number,
        LogIndex index => index.Value,
        NodeId node => node.Value,
        Term term => term.Value,
        ulong number => (long)number,
        int or bool or uint or byte or char or Enum => value.GetHashCode(),
        null or Delegate => long.MaxValue,
        _ => null,
    };

    private void Add(ReadOnlySpan<byte> bytes)
    {
        foreach (byte each in bytes)
            Add(each);
    }

    private void Add(long number)
    {
        _hash = (_hash + (ulong)number + 1) * new UInt128(0x9E3779B97F4A7C15, 0xF39CC0605CEDC835);
        _hash ^= _hash >> 67;
    }

    // The leader's parts share one replicator, which is read only once.
    private static FieldInfo[] FieldsOf(Type? type) => type is null ? [] :
    [
        .. type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly)
            .Where(field => !IgnoredTypes.Contains(field.FieldType) && !IgnoredFields.Contains(field.Name))
            .Where(field => field.FieldType != typeof(LogReplicator) || type == typeof(LeaderRole)),
        .. FieldsOf(type.BaseType),
    ];
}
