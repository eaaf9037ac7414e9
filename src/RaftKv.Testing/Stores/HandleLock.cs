using System.Globalization;
using System.Text;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.World;
using RaftKv.Transactions;

namespace RaftKv.Testing.Stores;

/// <summary>
/// A client that takes a lock through <see cref="Locks"/>, competing with the <see cref="LeaseLock"/> clients. While its handle reports the lock as
/// held, it writes its fencing token to a protected key. A former holder's write must never follow a later holder's.
/// </summary>
/// <param name="workload">The workload that runs the client.</param>
/// <param name="name">The lock's name.</param>
/// <param name="node">The member in whose process the client runs.</param>
/// <param name="timeToLive">The time to live of the lock's lease.</param>
internal sealed class HandleLock(KeyValueWorkload workload, string name, SimulatedNode node, TimeSpan timeToLive) : ILockHolder
{
    private const string Fences = "~fence/";
    private const long LookMicros = 20_000;
    private const int Contenders = 6;
    private const int Turns = 3;
    private const long PauseMicros = 500_000;
    private const long GivesUpMicros = 4_000_000;

    // A handle gives up its lock 10% early, so the guarantee holds only if its clock is at most 10% slower than any other.
    private const double SlowestShare = 0.9;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(10);

    private readonly IRaftNode? _process = node.Requests;
    private readonly StateTrust _trust = workload.Trust(node);
    private LockHandle? _handle;
    private bool _isMisjudged;

    /// <inheritdoc/>
    public long Token => _handle?.FencingToken ?? 0;

    /// <inheritdoc/>
    public bool Holds => _handle is { IsHeld: true } && Lives && !_isMisjudged;

    private bool Lives => node.IsWorking && node.Requests == _process;

    /// <summary>Runs several tasks on the given members that repeatedly compete for one lock.</summary>
    public static Task ContendAsync(KeyValueWorkload workload, string name, SimulatedNode[] nodes, long millis, SplittableRandom random)
    {
        return Task.WhenAll(Enumerable.Range(0, Contenders).Select(i => TakeTurnsAsync(nodes[i % nodes.Length], random.Fork($"{i}"))));

        async Task TakeTurnsAsync(SimulatedNode node, SplittableRandom own)
        {
            for (int turn = 0; turn < Turns; turn++)
            {
                await new HandleLock(workload, name, node, TimeSpan.FromMilliseconds(millis)).HoldAsync(own).ConfigureAwait(false);
                await workload.PauseAsync(own.Next(PauseMicros)).ConfigureAwait(false);
            }
        }
    }

    private async Task HoldAsync(SplittableRandom random)
    {
        using CancellationTokenSource givingUp = new();
        long patienceEnds = random.Chance(0.3) ? workload.Now + random.Next(GivesUpMicros) : long.MaxValue;
        LockOptions options = new() { TimeToLive = timeToLive, WaitTimeout = WaitTimeout };
        _handle = await AskAsync(locks => locks.AcquireAsync(LeaseLock.Prefix + name, options, givingUp.Token), () =>
        {
            if (workload.Now >= patienceEnds)
                givingUp.Cancel();
        }).ConfigureAwait(false);
        if (_handle is null)
            return;
        if (Holds)
            workload.Take(name, this);
        for (int writes = 1 + random.Next(4); writes > 0 && Holds; writes--)
        {
            await WriteAsync().ConfigureAwait(false);
            for (long until = workload.Now + random.Next((long)timeToLive.TotalMicroseconds); workload.Now < until && Lives; Look())
                await workload.PauseAsync(Math.Min(LookMicros, until - workload.Now)).ConfigureAwait(false);
        }
        await AskAsync(async _ => (object)await _handle.ReleaseAsync().ConfigureAwait(false)).ConfigureAwait(false);
    }

    private async Task WriteAsync()
    {
        string key = Fences + name;
        string token = Token.ToString(CultureInfo.InvariantCulture);
        TransactionResult? written = await AskAsync(
            _ => _handle!.TransactAsync(Transaction.Always(Operation.Get(key), Operation.Put(key, token)))).ConfigureAwait(false);
        if (written?.Results[0] is RangeResult { Items: [var before] } && !_isMisjudged)
        {
            long last = long.Parse(Encoding.UTF8.GetString(before.Value.Span), CultureInfo.InvariantCulture);
            if (last > Token)
                throw new SimulationException($"The holder of lock {name} with token {token} wrote after the one with token {last}.");
        }
    }

    // Returns null if the call failed or was canceled, or if the process is gone. Unexpected errors of a trusted member fail the run.
    private async Task<T?> AskAsync<T>(Func<Locks, ValueTask<T>> ask, Action? meanwhile = null) where T : class
    {
        if (!Lives)
            return null;
        Task<T> answer = ask(workload.Store(node).Locks).AsTask();
        while (!answer.IsCompleted && Lives)
        {
            await Task.WhenAny(answer, workload.PauseAsync(LookMicros)).ConfigureAwait(false);
            Look();
            meanwhile?.Invoke();
        }
        if (answer.IsCompletedSuccessfully)
            return await answer.ConfigureAwait(false);
        if (!answer.IsCompleted || answer.IsCanceled || !_trust.IsGiven)
            return null;
        Exception refused = answer.Exception!.GetBaseException();
        return refused is RaftKvException or ObjectDisposedException
            ? null
            : throw new SimulationException($"Lock {name} was refused: {refused}");
    }

    // Suspends the checks if the lock's assumptions fail: the clocks differ too much, or a diverged leader may expire the lease.
    private void Look()
    {
        double own = node.Conditions.TickMicros / (double)workload.TickMicros;
        _isMisjudged |= !_trust.IsGiven || !workload.AreAllSound || own * SlowestShare > workload.FastestClock;
    }
}
