using RaftKv.Node.Driver.Inputs;

namespace RaftKv.Testing.World;

/// <summary>A read barrier in a simulated run. Read it between steps.</summary>
internal sealed class SimulatedRead : ReadInput
{
    private readonly Action _serveRead;

    internal SimulatedRead(Action serve) => _serveRead = serve;

    /// <summary>Whether the read has ended. If its member crashed, it never ends.</summary>
    public bool IsOver => Succeeded || Failure is not null;

    /// <summary>Whether the member had caught up, so that the read ran.</summary>
    public bool Succeeded { get; private set; }

    /// <summary>The failure, or null.</summary>
    public RaftKvException? Failure { get; private set; }

    /// <inheritdoc/>
    protected internal override void Succeed()
    {
        Succeeded = true;
        _serveRead();
    }

    /// <inheritdoc/>
    protected internal override void Fail(RaftKvException reason) => Failure = reason;
}
