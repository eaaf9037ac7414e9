using System.Runtime.CompilerServices;
using RaftKv;
using RaftKv.Client.Tests.Values;

// Writes values that must be refused or accepted, where trimming may hide their members. The exit code is 1 if a row fails.
DirectoryInfo folder = Directory.CreateTempSubdirectory("raftkv-values");
int failures = 0;
await using (KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions { DataDirectory = folder.FullName }))
{
    foreach ((string name, Func<IKeyValueStore, string, Task> row) in ReadBackRows.With(ReadBackRows.RowJson.Default.Options))
    {
        try
        {
            await row(store, name);
            Console.WriteLine($"{name}: passed");
        }
        catch (Exception failure)
        {
            Console.WriteLine($"{name}: {failure}");
            failures++;
        }
    }
}
folder.Delete(recursive: true);
Console.WriteLine($"{(failures == 0 ? "Passed" : "Failed")} {(RuntimeFeature.IsDynamicCodeSupported ? "with the JIT compiler" : "as native code")}.");
return failures == 0 ? 0 : 1;
