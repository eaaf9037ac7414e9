using System.Buffers;
using RaftKv.Commands;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Determinism;

/// <summary>The state and the results are a function of the log alone. The reference member applies one command at a time and awaits each.</summary>
public sealed class StoreDeterminismTests
{
    private const int Comparisons = 5;
    private const int CommandsPerComparison = 50;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_log_gives_the_same_results_and_hashes_however_a_member_applies_it(bool upgrades) => Rounds.Run(30, random =>
    {
        StoreLogGenerator generator = new(random.Fork("log"));
        List<Command> log = [];
        List<StoreResult> results = [];
        using KeyValueStateMachine reference = OpenReference();
        using ErraticMember first = new(random.Fork("first"), (at, result) => AssertSameResult(results[at], result, mayLackResponse: false));
        using ErraticMember second =
            new(random.Fork("second"), (at, result) => AssertSameResult(results[at], result, mayLackResponse: true)) { LimitsResponses = true };
        int format = upgrades ? 1 + random.Next(MachineFormat.Newest - 1) : MachineFormat.Newest;
        for (int comparison = 0; comparison < Comparisons; comparison++)
        {
            for (int i = 0; i < CommandsPerComparison; i++)
            {
                format += random.Chance(0.04) ? random.Next(MachineFormat.Newest - format + 1) : 0;
                log.Add(generator.Next(reference, format));
                results.Add(Apply(reference, log[^1]));
            }

            first.CatchUp([.. log], second.Machine);
            second.CatchUp([.. log], first.Machine);

            // Earlier formats pad the blocks of sessions, so only their hashes are equal after an upgrade.
            List<string> expected = Describe(reference, includesStoredBytes: !upgrades);
            Assert.Equal(expected, Describe(first.Machine, includesStoredBytes: !upgrades));
            Assert.Equal(expected, Describe(second.Machine, includesStoredBytes: !upgrades));
        }
    });

    [Fact]
    public void The_generated_logs_apply_every_kind_of_command_and_evict_sessions()
    {
        HashSet<Type> appliedKinds = [];
        HashSet<StoreCommandStatus> statuses = [];
        for (ulong seed = 1; seed <= 8; seed++)
        {
            StoreLogGenerator generator = new(new SplittableRandom(seed).Fork("log"));
            using KeyValueStateMachine machine = OpenReference();
            for (int i = 0; i < Comparisons * CommandsPerComparison; i++)
            {
                Command entry = generator.Next(machine, MachineFormat.Newest);
                StoreCommandStatus status = Apply(machine, entry).Status;
                statuses.Add(status);
                if (CommandCodec.TryDecode(entry.Payload, entry.Format, out StoreCommand? command) == OperationStatus.Done
                    && status == StoreCommandStatus.Applied)
                    appliedKinds.Add(command!.GetType());
            }
        }

        // A PutCommand is decoded as an OperationCommand.
        Assert.Equal([typeof(PutCommand)], typeof(StoreCommand).Assembly.GetTypes().Where(IsCommand).Except(appliedKinds));
        Assert.Contains(StoreCommandStatus.SessionEvicted, statuses);
        Assert.Contains(StoreCommandStatus.AppliedWithoutResponse, statuses);
        Assert.Contains(StoreCommandStatus.RejectedByAlarm, statuses);

        static bool IsCommand(Type type) => type.IsSubclassOf(typeof(StoreCommand));
    }

    private static KeyValueStateMachine OpenReference() =>
        new(new SimulatedDisk(new SplittableRandom(1)).Root, new MvccOptions { CacheBytes = 1 << 20 }) { SessionsMax = ErraticMember.SessionsMax };

    private static StoreResult Apply(KeyValueStateMachine machine, Command command)
    {
        CollectedResults results = new(1);
        machine.Apply([command], results);
        return results[0];
    }

    private static void AssertSameResult(StoreResult expected, ReadOnlyMemory<byte> encoded, bool mayLackResponse)
    {
        Assert.Equal(OperationStatus.Done, ResultCodec.TryDecode(encoded, out StoreResult actual));
        if (mayLackResponse && (expected.Status, actual.Status) is (StoreCommandStatus.Applied, StoreCommandStatus.AppliedWithoutResponse))
            Assert.Equal(expected.Revision, actual.Revision);
        else
            Assert.Equal(ResultCodec.Encode(expected).Span, encoded.Span);
    }

    private static List<string> Describe(KeyValueStateMachine machine, bool includesStoredBytes)
    {
        using MvccReadTransaction view = machine.Store.BeginRead();
        Assert.Equal(RevisionStatus.Ok, view.TryHash(0, out uint hash));
        return [$"{hash}", .. StoreDigests.OfSlices(machine, MachineFormat.Newest), .. includesStoredBytes ? StoreDigests.OfBlobs(machine) : []];
    }
}
