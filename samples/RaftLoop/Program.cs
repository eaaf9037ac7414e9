using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Samples.RaftLoop;

Dictionary<NodeId, MemberDisk> disks = [];
Dictionary<NodeId, LoopMember> members = [];
Queue<(NodeId To, byte[] Bytes)> network = [];

NodeId[] initialMembers = [new(1), new(2), new(3)];
foreach (NodeId id in initialMembers)
    Start(id, new MemberDisk(RandomId(), new Configuration(initialMembers)));
for (int i = 1; i <= 40; i++)
    RunUntil(() => members[initialMembers[i % 3]].Propose($"line {i}"));
RunUntil(() => members.Values.All(member => member.Lines.Count == 40));
Console.WriteLine("Three members have 40 lines.");

NodeId joiner = new(4);
Start(joiner, new MemberDisk(RandomId(), Configuration.Empty));
RunUntil(() => members.Values.Any(member => member.Core.ChangeMembership([new(MemberChangeKind.Join, joiner)]).Status == ChangeStatus.Appended));
RunUntil(() => members[joiner].Core.Status.Configuration.IsVoter(joiner));
Console.WriteLine($"Member 4 has joined with the snapshot at {disks[joiner].Snapshot.Position}.");

foreach ((NodeId id, MemberDisk disk) in disks.ToArray())
    Start(id, disk);
int? count = null;
RunUntil(() =>
{
    members[joiner].Read(lines => count ??= lines?.Count);
    return count is not null;
});
Console.WriteLine($"After a restart of all members, member 4 reads {count} lines.");
return count == 40 ? 0 : 1;

static long RandomId() => Random.Shared.NextInt64(1, long.MaxValue);

void Start(NodeId id, MemberDisk disk)
{
    disks[id] = disk;
    members[id] = new LoopMember(id, session: RandomId(), disk)
    {
        Send = (to, bytes) => network.Enqueue((to, bytes)),
        FetchSnapshot = from => disks[from].Snapshot,
        Observe = happening =>
        {
            if (happening is LoopWarning warning)
                Console.Error.WriteLine(warning.Message);
            else if (happening is CoreFaulted fault)
                throw new InvalidOperationException(fault.Reason);
        },
    };
}

// A real member ticks from a timer, for example every 100 ms.
void RunUntil(Func<bool> isDone)
{
    do
    {
        foreach (LoopMember member in members.Values)
        {
            member.Core.Tick();
            member.Pump();
            while (network.TryDequeue(out (NodeId To, byte[] Bytes) message))
            {
                members[message.To].Receive(message.Bytes);
                members[message.To].Pump();
            }
        }
    }
    while (!isDone());
}
