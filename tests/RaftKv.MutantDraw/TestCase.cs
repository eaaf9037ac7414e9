using System.Collections;
using System.Reflection;
using System.Runtime.Loader;

namespace RaftKv.MutantDraw;

/// <summary>One test, called directly. Starting a test runner for each mutant would take longer than the tests.</summary>
internal sealed record TestCase(string Name, Action Run)
{
    private const int Schedules = 150;

    /// <summary>Loads the quick tests of a project, bound to its mutated assembly. The protocol also gets some random schedules.</summary>
    public static TestCase[] Load(string project)
    {
        string[] folders = [$"{Draw.Folder}/src/{project}", $"tests/{project}.Tests"];
        AssemblyLoadContext.Default.Resolving += (context, name) => folders
            .Select(folder => Path.GetFullPath($"{folder}/bin/Debug/net11.0/{name.Name}.dll"))
            .Where(File.Exists).Select(context.LoadFromAssemblyPath).FirstOrDefault();
        Assembly tests = Assembly.Load(project + ".Tests");
        if (project == "RaftKv.Storage")
            return [.. tests.ExportedTypes.Where(type => type.Namespace == "RaftKv.Storage.Tests.Wal").SelectMany(Of)];

        // The schedules' own test would spend half a minute on shrinking each failure.
        Type schedule = tests.GetType("RaftKv.Raft.Tests.Schedules.Schedule", throwOnError: true)!;
        return
        [
            .. tests.ExportedTypes.Where(type => type.Namespace != schedule.Namespace).SelectMany(Of),
            .. Enumerable.Range(1, Schedules)
                .Select(seed => new TestCase($"schedule {seed}", () => Call(schedule.GetMethod("Run")!, [(ulong)seed], []))),
        ];
    }

    private static IEnumerable<TestCase> Of(Type type) =>
        from method in type.GetMethods()
        where !method.CustomAttributes.Concat(type.CustomAttributes).Any(mark => mark.AttributeType.Name is "LongAttribute" or "ExternalAttribute")
        from row in method.GetCustomAttributes().SelectMany(attribute => RowsOf(type, attribute)).Index()
        select new TestCase($"{type.Name}.{method.Name} {row.Index}", () => Call(method, [], row.Item));

    private static IEnumerable<object?[]> RowsOf(Type type, Attribute attribute) => attribute.GetType().Name switch
    {
        "FactAttribute" when Get(attribute, "Explicit") is false => [[]],
        "InlineDataAttribute" => [(object?[])Get(attribute, "Data")],
        "MemberDataAttribute" => ((IEnumerable)type.GetProperty((string)Get(attribute, "MemberName"))!.GetValue(null)!).Cast<object>()
            .Select(row => (object?[])row.GetType().GetInterface("ITheoryDataRow")!.GetMethod("GetData")!.Invoke(row, null)!),
        _ => [],
    };

    private static object Get(object owner, string property) => owner.GetType().GetProperty(property)!.GetValue(owner)!;

    private static void Call(MethodInfo method, object[] constructorArguments, object?[] arguments)
    {
        object? instance = Activator.CreateInstance(method.DeclaringType!, constructorArguments);
        using (instance as IDisposable)
            (method.Invoke(instance, arguments) as Task)?.GetAwaiter().GetResult();
    }
}
