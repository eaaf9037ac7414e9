namespace RaftKv.Load;

/// <summary>All there is to measure: every class of this program that is an <see cref="IMeasurement"/>.</summary>
internal static class Measurements
{
    private static readonly Dictionary<string, IMeasurement> All = typeof(IMeasurement).Assembly.GetTypes()
        .Where(type => !type.IsAbstract && type.IsAssignableTo(typeof(IMeasurement)))
        .Select(type => (IMeasurement)Activator.CreateInstance(type)!).ToDictionary(measurement => measurement.Name);

    /// <summary>What is measured if nothing is named. It takes about half an hour.</summary>
    public static string[] Usual { get; } = ["failover", "puts", "restart", "steady", "h2load", "full-backup"];

    public static string[] Names => [.. All.Keys.Order(StringComparer.Ordinal)];

    public static IMeasurement Named(string name) => All[name];
}
