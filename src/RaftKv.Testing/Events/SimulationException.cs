namespace RaftKv.Testing.World;

/// <summary>A simulated run violated an invariant, or made no progress.</summary>
/// <param name="message">The invariant, and where and when it was violated.</param>
/// <param name="inner">The exception that caused the failure, or null.</param>
public sealed class SimulationException(string message, Exception? inner = null) : Exception(message, inner)
{
    internal static void ThrowUnless(bool condition, string violation)
    {
        if (!condition)
            throw new SimulationException(violation);
    }
}
