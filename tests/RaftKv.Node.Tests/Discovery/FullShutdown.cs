using RaftKv.Node.Driver.Inputs;
using RaftKv.Testing.World;

namespace RaftKv.Node.Tests.Discovery;

/// <summary>
/// All replicas get SIGTERM moments apart, and take different times to drain. Each one's last write must succeed, and be in the last backup.
/// </summary>
internal sealed class FullShutdown(PeersWorld world)
{
    private const int GraceTicks = 300;

    private readonly List<Task<PutResult>> _lastWrites = [];
    private long _savedRevision;

    /// <summary>Returns when all members have stopped and are down.</summary>
    public void Run()
    {
        SimulatedReplica[] replicas = [.. world.Running];
        int spread = world.Random.Chance(0.5) ? 1 : 500;
        foreach (SimulatedReplica replica in replicas)
            world.After(world.Random.Next(spread), replica, () => Drain(replica));

        // A voter waits out its grace period for a learner that is gone but still on the member list.
        bool allRun = world.Cluster.Leader!.Driver!.Status.Configuration.Members().Length == replicas.Length;
        world.RunUntil(() => HaveExited(replicas), "all have stopped", seconds: allRun ? 22 : 38);

        if (_lastWrites.FirstOrDefault(static write => write.IsFaulted) is { } failed)
            throw new SimulationException($"A write of a draining replica failed: {failed.Exception!.InnerException!.Message}");
        if (_lastWrites.Any(write => write.Result.Revision > _savedRevision))
            throw new SimulationException($"The last backup ends at revision {_savedRevision}, before an acknowledged write.");
    }

    private bool HaveExited(SimulatedReplica[] replicas)
    {
        foreach (SimulatedReplica exited in replicas.Where(static replica => !replica.IsOver && !replica.Node.IsWorking))
            world.Crash(exited);
        return replicas.All(static replica => replica.IsOver);
    }

    private void Drain(SimulatedReplica replica)
    {
        world.Note($"{replica.Node.Id} gets SIGTERM");
        replica.Node.PostInput(new ApplicationDrainStartedInput(GraceTicks));
        if (world.Random.Chance(0.3))
        {
            Close(replica);
            return;
        }

        world.After(world.Random.Next(world.Random.Chance(0.5) ? 100 : 15_000), replica, () =>
        {
            Task<PutResult> write = replica.Store.PutAsync("last", "").AsTask();
            _lastWrites.Add(write);
            When(write, replica, () => Close(replica));
        });
    }

    // Closes like a store with backups. The backup takes time, and only a leader saves it.
    private void Close(SimulatedReplica replica)
    {
        world.Note($"{replica.Node.Id} has drained");
        ApplicationDrainedInput drained = new();
        replica.Node.PostInput(drained);
        When(drained.WhenSafeToClose, replica, () =>
        {
            if (replica.Node.Driver!.Role != Raft.Role.Leader)
            {
                replica.BeginStop();
                return;
            }

            Task<RangeResult> state = replica.Store.RangeAsync(KeyRange.Prefix("last")).AsTask();
            When(state, replica, () => world.After(world.Random.Next(1000), replica, () =>
            {
                _savedRevision = Math.Max(_savedRevision, state.IsCompletedSuccessfully ? state.Result.Revision : 0);
                replica.BeginStop();
            }));
        });
    }

    private void When(Task task, SimulatedReplica replica, Action act)
    {
        if (task.IsCompleted)
            act();
        else
            world.After(0, replica, () => When(task, replica, act));
    }
}
