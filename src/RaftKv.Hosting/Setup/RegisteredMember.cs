namespace RaftKv.Hosting.Setup;

/// <summary>Registered for each store and node of an application, so that one of them can see the options of all without opening them.</summary>
internal sealed record RegisteredMember(Func<IServiceProvider, RaftKvOptions> GetOptions);
