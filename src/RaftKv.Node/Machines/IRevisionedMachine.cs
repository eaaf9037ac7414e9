namespace RaftKv.Node;

/// <summary>A state machine that counts its changes. The report about a second cluster shows this count instead of the log index.</summary>
public interface IRevisionedMachine : IStateMachine
{
    /// <summary>The revision of the newest change. Read from any thread, even after the state machine was closed.</summary>
    long Revision { get; }
}
