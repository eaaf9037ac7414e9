namespace RaftKv.Node.Tests.Support;

/// <summary>Tests that measure process-wide state, such as memory. They run one at a time after all other tests.</summary>
[CollectionDefinition(nameof(Alone), DisableParallelization = true)]
public sealed class Alone;
