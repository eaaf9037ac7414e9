namespace RaftKv.Load;

/// <summary>All there is to measure: every class of this program that is an <see cref="IMeasurement"/>.</summary>
internal static class Measurements
{
    private static readonly IMeasurement[] All =
    [
        .. typeof(IMeasurement).Assembly.GetTypes().Where(type => !type.IsAbstract && type.IsAssignableTo(typeof(IMeasurement)))
            .Select(type => (IMeasurement)Activator.CreateInstance(type)!).OrderBy(measurement => measurement.Name, StringComparer.Ordinal),
    ];

    public static string Names => string.Join(", ", All.Select(measurement => measurement.Name));

    public static bool Exists(string name) => All.Any(measurement => measurement.Name == name);

    public static IEnumerable<IMeasurement> Chosen(LoadOptions options) =>
        All.Where(measurement => options.Chosen.Count == 0 || options.Chosen.Contains(measurement.Name));
}
