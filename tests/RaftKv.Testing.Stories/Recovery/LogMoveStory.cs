using RaftKv.Node.Start;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Recovery;

/// <summary>
/// Restores a member with a <c>LogDirectory</c>, and then moves its log between three folders as the manual says. Each of these procedures is
/// interrupted. A split log must be refused without any change, and a finished procedure must give every acknowledged write.
/// </summary>
internal sealed class LogMoveStory
{
    private const string DefaultFolder = DataDirectoryNames.LogFolder;
    private const int Moves = 4;

    private static readonly string[] Folders = [DefaultFolder, "first-disk", "second-disk"];

    private readonly SplittableRandom _random;
    private readonly SimulatedCluster _cluster;
    private readonly SimulatedNode _node;
    private long _acknowledgedCount;

    private LogMoveStory(SplittableRandom random)
    {
        _random = random;
        _cluster = new SimulatedCluster(new SimulatedClusterOptions
        {
            Seed = random.NextUInt64(),
            Members = random.Chance(0.5) ? 1 : 3,
            Formats = ForcedSimulatedCluster.Formats,
            OpenMachine = static (_, _) => new HashChainStateMachine(static (_, _) => { }) { CheckpointBytes = long.MaxValue },
        });
        _node = _cluster.Nodes[0];
    }

    /// <summary>Returns the violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
            new LogMoveStory(new SplittableRandom(seed).Fork("log move")).Run();
            return null;
        }
        catch (Exception failure) when (failure is SimulationException or RaftKvException)
        {
            return $"Log move, seed {seed}: {failure.Message}";
        }
    }

    private void Run()
    {
        string folder = Folders[1];
        Restore(folder);
        for (int move = 0; move < Moves; move++)
        {
            Write();
            EndProcess();
            string target = Folders.Where(other => other != folder).ElementAt(_random.Next(Folders.Length - 1));
            // The member moves its log out of the data directory itself.
            if (folder != DefaultFolder)
                MoveManually(folder, target);
            Configure(folder = target);
            RepeatWhileInterrupted(_node.Start, operationsMax: 40, isDone: () => _node.IsUp);
            _cluster.RunUntil(() => ((HashChainStateMachine)_node.Machine!).AppliedCommandCount >= _acknowledgedCount);
            if (_node.Disk.Files().Any(path => path.Contains(".wal", StringComparison.Ordinal) && !path.StartsWith(folder, StringComparison.Ordinal)))
                throw new SimulationException($"A move to {folder} has left log files behind.");
        }
    }

    private void Restore(string folder)
    {
        Action restore = GrowingCluster.PrepareSeeding(_cluster, _node, source: null);
        Array.ForEach(Folders, name => _node.Disk.Root.OpenDirectory(name).Dispose());
        Configure(folder);
        bool isComplete = false;
        RepeatWhileInterrupted(() =>
        {
            bool wasFinished = _node.Disk.Root.Exists(IdentityFile.FileName) && !_node.Disk.Root.Exists(DataDirectoryNames.IncompleteRestoreMarker);
            try
            {
                restore();
                isComplete = true;
            }
            catch (RaftKvException error) when (error.Error == RaftKvError.Storage || wasFinished)
            {
                isComplete = error.Message.Contains("restore is complete", StringComparison.Ordinal);
            }
        }, operationsMax: 100, isDone: () => isComplete);
        _node.Start();
    }

    // Ends the process at a random disk operation of each attempt but the last.
    private void RepeatWhileInterrupted(Action attempt, int operationsMax, Func<bool> isDone)
    {
        for (int attemptsLeft = 5; !isDone(); attemptsLeft--)
        {
            if (attemptsLeft < 0)
                throw new SimulationException($"An attempt fails without being interrupted. {_node.StartFailure?.Message}");
            long lastOperation = attemptsLeft == 0 ? long.MaxValue : _node.Disk.Operations + 1 + _random.Next(operationsMax);
            // A process whose operations all fail leaves the same files as one that is killed.
            DiskFault fault = _random.Chance(0.5) ? DiskFault.Crash : DiskFault.Fail;
            _node.Disk.Faults = operation => operation.Number >= lastOperation && !_node.IsUp
                && (fault == DiskFault.Crash || operation.Kind is not (DiskOperationKind.Flush or DiskOperationKind.FlushDirectory))
                    ? fault
                    : DiskFault.None;
            attempt();
            _node.Disk.Faults = null;
            if (!isDone())
                EndProcess();
        }
    }

    private void EndProcess()
    {
        if (_node.Disk.IsOff || _random.Chance(0.5))
            _node.Crash();
        else
            _node.Kill();
    }

    private void MoveManually(string from, string to)
    {
        List<string> names = [.. _node.Disk.Root.OpenDirectory(from).List()];
        bool hasMovedSegment = false;
        while (names.Count > 0)
        {
            string name = names[_random.Next(names.Count)];
            byte[] content = _node.Disk.ReadFile($"{from}/{name}");
            bool isSegment = name.EndsWith(".wal", StringComparison.Ordinal);
            if (isSegment && hasMovedSegment)
            {
                if (_random.Chance(0.5))
                    _node.Disk.WriteFile($"{to}/{name}", content.AsSpan(0, _random.Next(content.Length)));
                RequireRefusal(to);
                // With the old setting, a member cannot know of any other folder than its own.
                if (to == DefaultFolder)
                    RequireRefusal(from);
            }
            _node.Disk.WriteFile($"{to}/{name}", content);
            _node.Disk.Root.OpenDirectory(from).DeleteMatchingDurably(other => other == name);
            names.Remove(name);
            hasMovedSegment |= isSegment;
        }
    }

    private void RequireRefusal(string folder)
    {
        Configure(folder);
        _node.Disk.Faults = operation => operation.Kind is DiskOperationKind.Read or DiskOperationKind.FlushDirectory
            ? DiskFault.None
            : throw new SimulationException($"A start with a split log has changed {operation.Path}.");
        try
        {
            _node.Start();
        }
        catch (RaftKvException refusal) when (refusal.Error == RaftKvError.WrongDirectory)
        {
            _node.Disk.Faults = null;
            return;
        }
        throw new SimulationException($"A split log was not refused as such. {_node.StartFailure?.Message}");
    }

    private void Configure(string folder) => _node.LogDirectory = folder == DefaultFolder ? null : $"/{folder}";

    private void Write()
    {
        for (int count = 10 + _random.Next(20); count > 0; count--, _acknowledgedCount++)
        {
            byte[] payload = new byte[4000];
            _random.NextBytes(payload);
            SimulatedProposal? write = null;
            _cluster.RunUntil(() => (write is { Failure: null } ? write : write = _node.Propose(payload)).Result is not null);
        }
    }
}
