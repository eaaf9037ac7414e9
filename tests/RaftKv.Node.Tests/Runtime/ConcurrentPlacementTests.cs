using RaftKv.Node.Tests.Support;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>
/// Makes all calls of <see cref="NodeHost"/> concurrently, on real threads and sockets, while hosts restart and move. The simulator has one thread
/// and no addresses.
/// </summary>
public sealed class ConcurrentPlacementTests
{
    private const int HostCount = 4;
    private const int OperatorCount = 8;
    private const int OperationsPerOperator = 6;

    // It runs on all hosts and learns each new address first. The other groups may keep outdated addresses.
    private const long AnchorGroup = 0;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory, Slow]
    [InlineData(1ul)]
    [InlineData(2ul, Traits = ["Category", "Long"])]
    [InlineData(3ul, Traits = ["Category", "Long"])]
    public async Task Every_group_keeps_exactly_its_own_commands_while_groups_and_hosts_move(ulong seed)
    {
        SplittableRandom random = new(seed);
        await using HostCluster cluster = new(HostCount) { RequestTimeout = TimeSpan.FromSeconds(2) };
        await cluster.StartHostsAsync();
        GroupOperator anchor = new(cluster, AnchorGroup, random.Fork("anchor"));
        await anchor.CreateAsync(HostCount);
        GroupOperator[] operators =
            [.. Enumerable.Range(1, OperatorCount).Select(group => new GroupOperator(cluster, group, random.Fork($"group {group}")))];

        Task placing = Task.WhenAll(operators.Select(one => Task.Run(one.RunAsync, Token)));
        for (int move = 0; move < 3 && !placing.IsFaulted; move++)
        {
            await Until.True(() => placing.IsCompleted || operators.Sum(static one => one.OperationCount) > move * 12, "groups have moved");
            long host = 1 + random.Next(HostCount);
            await cluster.StopHostAsync(host);
            cluster.AssignNewAddress(host);
            await cluster.StartHostAsync(host);
            await anchor.ChangeAsync(MembershipChange.Move(new NodeId(host), cluster.AddressOf(host)), subject: host);
            await anchor.WaitUntilAllKnowAsync(host);
        }
        await placing;

        foreach (GroupOperator one in operators)
            await one.VerifyAsync();
        for (long host = 1; host <= HostCount; host++)
        {
            long[] expected = [.. operators.Append(anchor).Where(one => one.Hosts.Contains(host)).Select(static one => one.Group).Order()];
            Assert.Equal(expected, cluster[host].StoredGroups.Select(static group => group.Value));
        }
    }

    // Places one group at a time, and repeats each call that a restart has interrupted.
    private sealed class GroupOperator(HostCluster cluster, long firstGroup, SplittableRandom random)
    {
        private readonly List<int> _acknowledged = [];
        private NodeId[]? _initialMembers;
        private int _commandCount;
        private int _operationCount;

        public long Group { get; private set; } = firstGroup;

        public SortedSet<long> Hosts { get; } = [];

        public int OperationCount => Volatile.Read(ref _operationCount);

        public async Task RunAsync()
        {
            await CreateAsync(replicas: 3);
            for (; _operationCount < OperationsPerOperator; Interlocked.Increment(ref _operationCount))
            {
                long member = Hosts.ElementAt(random.Next(Hosts.Count));
                await (random.Next(6) switch
                {
                    0 => RecreateAsync(),
                    1 => RetryAsync("restarts", () => StopAsync(member)),
                    2 or 3 => ReplaceAsync(member, member),
                    _ => ReplaceAsync(member, Enumerable.Range(1, HostCount).Single(host => !Hosts.Contains(host))),
                });
                await WriteAsync();
            }
        }

        public async Task CreateAsync(int replicas)
        {
            Hosts.UnionWith(Enumerable.Range(1, HostCount).Select(static host => (long)host).OrderBy(_ => random.NextUInt64()).Take(replicas));
            _initialMembers = [.. Hosts.Select(static host => new NodeId(host))];
            await WriteAsync();
            await WaitForAllAsync(static node => node.Status.Raft.Configuration.Identity != 0 && node.Status.IsReady);
            _initialMembers = null;
        }

        public Task ChangeAsync(MembershipChange change, long subject) => RetryAsync("changes its members", async () =>
        {
            RaftNode member = (await StartAllAsync()).First(node => node.NodeId.Value != subject);
            await member.ReadBarrierAsync(Token);
            await member.Members.ChangeAsync(change, Token);
        });

        public Task WaitUntilAllKnowAsync(long host) =>
            WaitForAllAsync(node => node.Members.List().Any(member => cluster.AddressOf(host).Equals(member.Address)));

        public async Task VerifyAsync()
        {
            await RetryAsync("serves reads", async () =>
                await Task.WhenAll((await StartAllAsync()).Select(static node => node.ReadBarrierAsync(Token).AsTask())));
            byte[][] commands = cluster.Machine(Hosts.Min, Group).Commands;
            Assert.All(Hosts, host => Assert.Equal(commands, cluster.Machine(host, Group).Commands));
            Assert.All(commands, command => Assert.Equal(Group, BitConverter.ToInt64(command)));
            Assert.Empty(_acknowledged.Except(commands.Select(static command => BitConverter.ToInt32(command, sizeof(long)))));
        }

        private async Task ReplaceAsync(long leaving, long joining)
        {
            await ChangeAsync(MembershipChange.Remove(new NodeId(leaving)), subject: leaving);
            await ForgetAsync(leaving);
            Hosts.Add(joining);
            await ChangeAsync(MembershipChange.Add(new NodeId(joining), cluster.AddressOf(joining)), subject: joining);
            await WaitForAllAsync(static node => node.Status.IsReady);
        }

        private async Task RecreateAsync()
        {
            await VerifyAsync();
            foreach (long host in Hosts.ToList())
                await ForgetAsync(host);
            _acknowledged.Clear();
            Group += OperatorCount;
            await CreateAsync(replicas: 3);
        }

        private async Task ForgetAsync(long host)
        {
            Hosts.Remove(host);
            await RetryAsync("is forgotten", async () =>
            {
                await StopAsync(host);
                await cluster[host].ForgetGroupAsync(new GroupId(Group), Token);
                Assert.DoesNotContain(new GroupId(Group), cluster[host].StoredGroups);
                Assert.DoesNotContain(cluster[host].Groups, node => node.Group.Value == Group);
            });
        }

        private Task StopAsync(long host) => cluster[host].Find(new GroupId(Group))?.DisposeAsync().AsTask() ?? Task.CompletedTask;

        private Task WriteAsync() => RetryAsync("accepts a write", async () =>
        {
            byte[] command = [.. BitConverter.GetBytes(Group), .. BitConverter.GetBytes(++_commandCount)];
            await (await StartAllAsync())[_commandCount % Hosts.Count].ProposeAsync(command, Token);
            _acknowledged.Add(_commandCount);
        });

        private Task WaitForAllAsync(Func<RaftNode, bool> condition) => RetryAsync("has settled", async () =>
        {
            if (Array.Find(await StartAllAsync(), node => !condition(node)) is { } waiting)
                throw new RaftKvException($"Host {waiting.NodeId}: {waiting.Status.NotReadyReason}", WriteOutcome.NotApplied);
        });

        private Task<RaftNode[]> StartAllAsync() => Task.WhenAll(Hosts.Select(async host =>
            cluster[host].Find(new GroupId(Group)) ?? await (_initialMembers is null
                ? cluster.JoinMemberAsync(host, Group)
                : cluster.StartMemberAsync(host, Group, [.. _initialMembers.Select(static member => member.Value)]))));

        private async Task RetryAsync(string goal, Func<Task> attempt)
        {
            RaftKvException? failure = null;
            Exception? timeout = await Record.ExceptionAsync(() => Until.True(async () =>
            {
                try
                {
                    await attempt();
                    return true;
                }
                catch (RaftKvException error) when (error.Error is not (RaftKvError.Storage or RaftKvError.Faulted or RaftKvError.WrongDirectory))
                {
                    failure = error;
                    return false;
                }
            }, $"group {Group} {goal}"));
            Assert.True(timeout is null, $"{timeout}\nThe last refusal on hosts {string.Join(' ', Hosts)}: {failure?.Message}");
        }
    }
}
