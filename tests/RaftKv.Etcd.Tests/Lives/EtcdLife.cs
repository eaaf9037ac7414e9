using Etcdserverpb;
using RaftKv.Tests.Support;
using static RaftKv.Etcd.Tests.Lives.EtcdSession;

namespace RaftKv.Etcd.Tests.Lives;

/// <summary>A cluster of real etcds that things happen to. Its first member is never removed, and takes the requests.</summary>
internal sealed class EtcdLife(int seed) : IAsyncDisposable
{
    private const int MembersMax = 3;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(90);

    private readonly TemporaryFolder _folder = new();
    private readonly Random _random = new(seed);
    private readonly RandomRequests _requests = new(new Random(seed));
    private readonly List<LivingMember> _members = [];
    private int _named;

    /// <summary>Those that have started and were not removed.</summary>
    public IReadOnlyList<LivingMember> Members => _members;

    private TestServer First => _members[0].Server!;

    public async Task BeginAsync()
    {
        _members.Add(new LivingMember("m0", _folder.Path));
        await _members[0].StartEtcdAsync();
    }

    /// <summary>Lets one thing happen, after some requests, and says which.</summary>
    public async Task<string> StepAsync()
    {
        await SendAsync(_random.Next(25));
        LivingMember other = _members[_random.Next(_members.Count)];
        (string Name, Func<Task> Run) step = _random.Next(8) switch
        {
            0 or 1 or 2 when _members.Count < MembersMax => ("join", () => JoinAsync(_random.Next(2) == 0, _random.Next(4) > 0)),
            3 when other != _members[0] => ($"remove {other.Name}", () => RemoveAsync(other)),
            4 => ("refused changes", RefusedChangesAsync),
            5 => ("all are killed", RestartAllAsync),
            _ when other != _members[0] => ($"{other.Name} is away", () => AwayAsync(other, _random.Next(20, 80))),
            _ => ("requests", () => SendAsync(30)),
        };
        await step.Run();
        return step.Name;
    }

    public Task SendAsync(int count) => _requests.SendAsync(First, count);

    /// <summary>Adds a learner and starts it. One that is there has to go first, or is promoted.</summary>
    /// <param name="isRefusedFirst">Whether it is first asked for while a learner that never starts holds the place.</param>
    /// <param name="promotes">Whether it becomes a voter.</param>
    public async Task JoinAsync(bool isRefusedFirst, bool promotes)
    {
        using EtcdSession root = await OpenAsync(First);
        foreach (Member learner in (await ListAsync(root)).Where(member => member.IsLearner))
            await (learner.Name.Length > 0 ? PromoteAsync(root, learner.ID) : RemoveAsync(root, learner.ID));
        LivingMember next = new($"m{++_named}", _folder.Path)
        {
            Others = [.. (await ListAsync(root)).SelectMany(member => member.PeerURLs.Select(url => $"{member.Name}={url}"))],
        };
        if (isRefusedFirst)
        {
            ulong holder = await AddLearnerAsync(root, $"http://127.0.0.1:{TestServer.FreePort()}");
            // etcd makes a member's number of its addresses and the second, so that the later attempt has another one only with more addresses.
            MemberAddRequest second = new() { PeerURLs = { next.PeerUrl, $"http://127.0.0.1:{TestServer.FreePort()}" }, IsLearner = true };
            Assert.False(await IsDoneAsync(() => root.Members.MemberAddAsync(second, root.Call).ResponseAsync));
            await RemoveAsync(root, holder);
        }
        ulong id = await AddLearnerAsync(root, next.PeerUrl);
        _members.Add(next);
        await next.StartEtcdAsync();
        if (promotes)
            await PromoteAsync(root, id);
    }

    /// <summary>Kills a member and starts it again after some requests, if the others can serve those.</summary>
    public async Task AwayAsync(LivingMember member, int requests)
    {
        bool isSpared = await IsSparedAsync(member);
        await member.DisposeAsync();
        if (isSpared)
        {
            await SettleAsync();
            await SendAsync(requests);
        }
        await member.StartEtcdAsync();
        await SettleAsync();
    }

    /// <summary>Kills the last member, if the others can go on, and lets it miss requests and a change of members.</summary>
    public async Task LeaveOneBehindAsync()
    {
        if (_members.Count == 1 || !await IsSparedAsync(_members[^1]))
            return;
        // A member that is killed in a change of members is not taken over.
        await SendAsync(5);
        using (EtcdSession behind = await OpenAsync(_members[^1].Server!))
            await IsDoneAsync(async () => await behind.Keys.PutAsync(new() { Key = Bytes("last") }, behind.Call));
        await _members[^1].DisposeAsync();
        await SettleAsync();
        await RefusedChangesAsync();
        await SendAsync(20);
    }

    /// <summary>Kills all members, and starts them with a database that is written late, so that what follows is in their logs alone.</summary>
    public async Task RestartAllAsync()
    {
        await KillAsync();
        await Task.WhenAll(_members.Select(member => member.StartEtcdAsync("--backend-batch-interval=1h", "--snapshot-count=10000")));
        await SettleAsync();
    }

    public Task KillAsync() => Task.WhenAll(_members.Select(member => member.DisposeAsync().AsTask()));

    /// <summary>What each voter that runs says of itself, by their names.</summary>
    public async Task<Dictionary<string, List<string>>> DescribeAsync()
    {
        await SettleAsync();
        using EtcdSession root = await OpenAsync(First);
        string[] voters = [.. (await ListAsync(root)).Where(member => !member.IsLearner).Select(member => member.Name)];
        Dictionary<string, List<string>> lines = [];
        foreach (LivingMember member in _members.Where(member => member.Server is not null && voters.Contains(member.Name)))
        {
            using EtcdSession session = await OpenAsync(member.Server!);
            lines[member.Name] = await session.DescribeAsync();
        }
        return lines;
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync();
        _folder.Dispose();
    }

    private async Task<bool> IsSparedAsync(LivingMember member)
    {
        using EtcdSession root = await OpenAsync(First);
        IReadOnlyList<Member> all = await ListAsync(root);
        return all.Count(one => !one.IsLearner) > 2 || all.Single(one => one.Name == member.Name).IsLearner;
    }

    private async Task RemoveAsync(LivingMember member)
    {
        using EtcdSession root = await OpenAsync(First);
        await RemoveAsync(root, (await ListAsync(root)).Single(one => one.Name == member.Name).ID);
        _members.Remove(member);
        await member.DisposeAsync();
        await SettleAsync();
    }

    // Each of them is committed, and refused when it is applied; the last one only if there is a learner.
    private async Task RefusedChangesAsync()
    {
        using EtcdSession root = await OpenAsync(First);
        IReadOnlyList<Member> all = await ListAsync(root);
        await IsDoneAsync(async () => await root.Members.MemberAddAsync(new() { PeerURLs = { _members[^1].PeerUrl } }, root.Call));
        await IsDoneAsync(async () => await root.Members.MemberRemoveAsync(new() { ID = 77 }, root.Call));
        await IsDoneAsync(async () => await root.Members.MemberUpdateAsync(new() { ID = 77, PeerURLs = { "http://127.0.0.1:1" } }, root.Call));
        if (all.Count > 1)
            await IsDoneAsync(async () => await root.Members.MemberUpdateAsync(new() { ID = all[0].ID, PeerURLs = { all[1].PeerURLs } }, root.Call));
        MemberAddRequest learner = new() { PeerURLs = { $"http://127.0.0.1:{TestServer.FreePort()}" }, IsLearner = true };
        await IsDoneAsync(() => root.Members.MemberAddAsync(learner, root.Call).ResponseAsync);
    }

    // Until there is a leader that answers.
    private Task SettleAsync() => UntilAsync("the cluster answers", async () =>
    {
        using EtcdSession root = await OpenAsync(First);
        return await IsDoneAsync(() => root.Keys.RangeAsync(new() { Key = Bytes("k") }, root.Call).ResponseAsync);
    });

    private static async Task<ulong> AddLearnerAsync(EtcdSession root, string url)
    {
        await ChangeAsync(root, $"{url} is added", all => all.Any(member => member.PeerURLs.Contains(url)),
            () => root.Members.MemberAddAsync(new() { PeerURLs = { url }, IsLearner = true }, root.Call).ResponseAsync);
        return (await ListAsync(root)).Single(member => member.PeerURLs.Contains(url)).ID;
    }

    private static Task PromoteAsync(EtcdSession root, ulong id) => ChangeAsync(root, $"{id:x} is promoted",
        all => all.Any(member => member.ID == id && !member.IsLearner),
        () => root.Members.MemberPromoteAsync(new() { ID = id }, root.Call).ResponseAsync);

    private static Task RemoveAsync(EtcdSession root, ulong id) => ChangeAsync(root, $"{id:x} is removed",
        all => all.All(member => member.ID != id), () => root.Members.MemberRemoveAsync(new() { ID = id }, root.Call).ResponseAsync);

    private static Task ChangeAsync(EtcdSession root, string what, Func<IReadOnlyList<Member>, bool> isDone, Func<Task> request) =>
        UntilAsync(what, async () => await IsDoneAsync(request) || isDone(await ListAsync(root)));

    private static async Task<IReadOnlyList<Member>> ListAsync(EtcdSession root) => (await root.Members.MemberListAsync(new(), root.Call)).Members;

    private static async Task UntilAsync(string what, Func<Task<bool>> condition)
    {
        using CancellationTokenSource timeout = new(WaitLimit);
        using PeriodicTimer look = new(TimeSpan.FromMilliseconds(50), TimeProvider.System);
        while (!await condition())
        {
            Assert.False(timeout.IsCancellationRequested, $"Waited in vain until {what}.");
            await look.WaitForNextTickAsync();
        }
    }
}
