using RaftKv.Raft;
using RaftKv.Samples.CustomStateMachine;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Scenarios;

namespace RaftKv.CustomStateMachine.Tests;

/// <summary>The ledger in the simulated world: what to open, what a client does, what must hold.</summary>
internal sealed class LedgerWorkload(bool hasBug = false) : MachineWorkload<LedgerMachine>
{
    protected override int BatchFingerprintsMax => 10_000;

    protected override LedgerMachine Open(IStorageDirectory directory) =>
        hasBug ? new LoadOnceLedger { CheckpointBytes = 2000 } : new LedgerMachine { CheckpointBytes = 2000 };

    protected override Task ActAsync(SimulatedClient<LedgerMachine> client)
    {
        SplittableRandom random = client.Random;
        return random.Chance(0.2)
            ? client.ReadAsync(Check)
            : client.ProposeAsync(new Transfer(random.Next(8), random.Next(8), 1 + random.Next(50)).Encode());
    }

    protected override void Check(LedgerMachine machine) =>
        Assert.Equal(LedgerMachine.Accounts * LedgerMachine.OpeningBalance, machine.Audit().Sum());

    protected override string Fingerprint(LedgerMachine machine) => $"{machine.Applied}: {string.Join(' ', machine.Audit())}";

    // A deliberate bug: it assumes that Load is called only at the start. That works until a member that has restarted needs another member's state.
    private sealed class LoadOnceLedger : LedgerMachine
    {
        private bool _isLoaded;

        protected override void Load(Stream source)
        {
            if (!_isLoaded)
                base.Load(source);
            _isLoaded = true;
        }
    }
}
