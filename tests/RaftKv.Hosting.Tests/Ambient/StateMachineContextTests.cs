using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Hosting.Tests.Ambient;

/// <summary>A custom state machine sees no context. Otherwise its state would depend on how each member happens to batch the commands.</summary>
public sealed class StateMachineContextTests
{
    [Theory]
    [InlineData("Apply", true)]
    [InlineData("Save", true)]
    [InlineData("Load", true)]
    [InlineData("Apply", false)]
    [InlineData("Checkpoint", false)]
    [InlineData("Idle", false)]
    public async Task A_state_machine_sees_no_context_and_leaves_nothing_behind(string method, bool isInMemory)
    {
        ContextRecorder recorder = new();
        ContextRecorder.User.Value = "caller";
        RaftNodeOptions options = new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, LogSegmentBytes = 65536 };

        for (int start = 0; start < 2; start++)
        {
            await using RaftNode node = await RaftNode.StartAsync(options, isInMemory ? new MemoryMachine(OnCall) : new PlainMachine(OnCall));
            for (int round = 0; round < 3; round++)
            {
                await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => node.ProposeAsync(new byte[1]).AsTask()));
                if (isInMemory)
                    await node.BackupAsync(Stream.Null);
            }
        }

        recorder.AssertExpectedContexts();

        void OnCall(string called)
        {
            if (called == method || ContextRecorder.User.Value is not null)
                recorder.Observe(null);
        }
    }

    private sealed class MemoryMachine(Action<string> onCall) : InMemoryStateMachine
    {
        protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
        {
            onCall(nameof(Apply));
            return default;
        }

        protected override void Save(Stream destination) => onCall(nameof(Save));

        protected override void Load(Stream source) => onCall(nameof(Load));
    }

    private sealed class PlainMachine(Action<string> onCall) : IStateMachine
    {
        public LogPosition Applied => LogPosition.Zero;

        public LogPosition Durable => LogPosition.Zero;

        public bool CheckpointDue { get; private set; }

        public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
        {
            CheckpointDue = true;
            onCall(nameof(Apply));
        }

        public void Checkpoint()
        {
            CheckpointDue = false;
            onCall(nameof(Checkpoint));
        }

        public bool Idle()
        {
            onCall(nameof(Idle));
            return false;
        }
    }
}
